apiVersion: v2
name: cairn
description: Volumes on the distributed filesystem Cairn, and optionally its servers
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.26.0-0"
