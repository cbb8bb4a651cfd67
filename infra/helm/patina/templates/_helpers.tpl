{{- define "patina.domain" -}}
{{ .Values.domain | default (printf "%s.%s.svc.cluster.local" .Release.Name .Release.Namespace) }}
{{- end }}

{{/* Renders the URLs of the first three pods, separated by commas. */}}
{{- define "patina.firstPods" -}}
{{- range $n := until (int (min 3 .Values.replicas)) }}
{{- if $n }},{{ end }}https://{{ $.Release.Name }}-{{ $n }}.{{ include "patina.domain" $ }}:8080
{{- end }}
{{- end }}

{{/* Renders a component's labels. The argument is a list of the root context and the component's name. */}}
{{- define "patina.labels" -}}
{ app.kubernetes.io/name: patina, app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}, app.kubernetes.io/component: {{ last . }} }
{{- end }}

{{- define "patina.pod" -}}
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  # Without this policy, every mount changes the mode of all files. Some drivers do that anyway, in which case `join`
  # makes the key files private again.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- end }}

{{/* Renders the given items so that they continue the preceding YAML list. */}}
{{- define "patina.items" -}}
{{- range . }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "patina.container" -}}
image: {{ required "Set image to a build of infra/images/Dockerfile." .Values.image | quote }}
securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
{{- end }}

{{/* Both containers share these settings, because `join` must check the configuration that the agent will use. */}}
{{- define "patina.agent" -}}
{{- include "patina.container" . }}
resources:
  requests: {{ toJson .Values.requests }}
  limits: { memory: {{ int .Values.memoryMiB }}Mi }
{{- with .Values.envSecret }}
envFrom: [{ secretRef: { name: {{ quote . }} } }]
{{- end }}
env:
  - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
  - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
  # Advertise the IP address, because members resolve a host name again only after they suspect that the pod has failed.
  - { name: PATINA__GOSSIP__ADVERTISE, value: "$(POD_IP):7946" }
  {{- $api := printf "%s-api" .Release.Name }}
  {{- $qualified := printf "%s.%s" $api .Release.Namespace }}
  {{- $hosts := list $api $qualified (printf "%s.svc" $qualified) (printf "%s.svc.cluster.local" $qualified) }}
  {{- /* Kubernetes kills the whole container if it runs out of memory, so all queries together must fit. */}}
  {{- $env := dict "PATINA__API__HOSTS" (toJson $hosts) "PATINA__QUERY__MEMORY_MIB" (div .Values.memoryMiB 12) }}
  {{- $env = merge $env (dict "PATINA__API__ACCESS" "enforce") }}
  {{- if .Values.xds.enabled }}
  {{- $env = merge $env (dict "PATINA__XDS__ADDRESS" "0.0.0.0:18000" "PATINA__XDS__ANONYMOUS" .Values.xds.anonymous) }}
  {{- end }}
  {{- range $name, $value := mergeOverwrite $env .Values.env }}
  - { name: {{ $name }}, value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }} }
  {{- end }}
{{- end }}
