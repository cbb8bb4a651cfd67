{{- with .Values.registrar.name }}
{{- if eq $.Values.cluster "global" }}{{ fail "The registrar belongs to a region, not to the global tier." }}{{ end }}
{{- $name := printf "%s-registrar" $.Release.Name }}
{{- $labels := include "patina.labels" (list $ "registrar") }}
{{- $only := $.Values.registrar.namespace }}
{{- $kind := ternary "ClusterRole" "Role" (empty $only) }}
{{- $role := printf "patina-%s-%s" $.Release.Namespace $name }}
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $name }}, labels: {{ $labels }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata: { name: {{ $role }}, {{ with $only }}namespace: {{ quote . }}, {{ end }}labels: {{ $labels }} }
rules:
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch] }
  # This rule is optional. The registrar reads Services only for their patina/weight annotation.
  - { apiGroups: [""], resources: [services], verbs: [list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: { name: {{ $role }}, {{ with $only }}namespace: {{ quote . }}, {{ end }}labels: {{ $labels }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $role }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $.Release.Namespace }} }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: {{ $name }}, labels: {{ $labels }} }
spec:
  # Only one registrar may run at a time. With two, the slower one would delete the other's latest rows.
  replicas: 1
  strategy: { type: Recreate }
  selector: { matchLabels: {{ $labels }} }
  template:
    metadata: { labels: {{ $labels }}, annotations: {{ toJson ($.Values.registrar.podAnnotations | default dict) }} }
    spec:
      {{- include "patina.pod" $ | nindent 6 }}
      {{- with $.Values.registrar.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      serviceAccountName: {{ $name }}
      containers:
        - name: registrar
          {{- include "patina.container" $ | nindent 10 }}
          resources: {{ toJson $.Values.registrar.resources }}
          args:
            - ops/cli/bin/patina.js
            - register
            - --kubernetes={{ . }}
            - --agent={{ include "patina.firstPods" $ }}
            {{- with $only }}
            - --namespace={{ . }}
            {{- end }}
          env: [{ name: PATINA_IDENTITY, value: /run/patina }]
          volumeMounts: [{ name: identity, mountPath: /run/patina, readOnly: true }]
      volumes:
        - { name: identity, secret: { secretName: {{ $.Values.registrar.secret | default $name | quote }}, defaultMode: 0440 } }
{{- end }}
