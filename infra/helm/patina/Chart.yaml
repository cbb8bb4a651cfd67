apiVersion: v2
name: patina
description: Runs one Patina region, or the routers of the global tier. See ops/guide/operate/kubernetes.md.
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.27.0-0"
