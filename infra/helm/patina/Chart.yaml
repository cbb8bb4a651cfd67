apiVersion: v2
name: patina
description: One region of Patina, or its global tier. See ops/guide/operate/kubernetes.md.
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.27.0-0"
