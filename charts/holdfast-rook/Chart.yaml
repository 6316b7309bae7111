apiVersion: v2
name: holdfast-rook
description: Replaces the disk of a Rook Ceph OSD and keeps its ID, CRUSH position and DB volume.
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.29.0-0"
keywords: [rook, ceph, osd]
