# A test fixture that creates objects of the same shape as the NATS Helm chart. It is not that chart.
apiVersion: v2
name: nats
version: 2.14.2-fixture
