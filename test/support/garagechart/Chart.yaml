# A test fixture that creates objects of the same shape as Garage's Helm chart. It is not that chart.
apiVersion: v2
name: garage
version: 0.8.0-fixture
