{{- $name := .Release.Name }}
{{- $labels := include "patina.labels" (list . "agent") }}
{{- $config := printf "/var/lib/patina/etc/%s.toml" (required "Set cluster to a region's name, or to global." .Values.cluster) }}
{{- if lt (int .Values.memoryMiB) 2048 }}{{ fail "memoryMiB must be at least 2048." }}{{ end }}
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $name }}, labels: {{ $labels }}, annotations: {{ toJson .Values.serviceAccountAnnotations }} }
automountServiceAccountToken: false
---
# Gives each pod its name. Agents must find each other before any is ready.
apiVersion: v1
kind: Service
metadata: { name: {{ $name }}, labels: {{ $labels }} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports: [{ name: api, port: 8080 }]
{{- /* Every certificate has the shared name. A Service that has it already, of this release or not, keeps it. */}}
{{- $shared := regexReplaceAll "-+$" (printf "patina-%s" .Values.cluster | trunc 63) "" }}
{{- $there := lookup "v1" "Service" .Release.Namespace $shared }}
{{- $isFree := and (ne $shared $name) (or (empty $there) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $there) $name)) }}
{{- range list (printf "%s-api" $name) (ternary $shared "" $isFree) | compact | uniq }}
---
# For clients: only agents that are ready.
apiVersion: v1
kind: Service
metadata: { name: {{ . }}, labels: {{ $labels }} }
spec:
  selector: {{ $labels }}
  ports:
    - { name: api, port: 8080 }
    {{- if $.Values.xds.enabled }}
    - { name: xds, port: 18000 }
    {{- end }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: {{ $name }}, labels: {{ $labels }} }
spec:
  maxUnavailable: 1
  selector: { matchLabels: {{ $labels }} }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: {{ $name }}, labels: {{ $labels }} }
spec:
  serviceName: {{ $name }}
  replicas: {{ int .Values.replicas }}
  # An empty agent is ready only once it has met another.
  podManagementPolicy: Parallel
  selector: { matchLabels: {{ $labels }} }
  template:
    metadata: { labels: {{ $labels }}, annotations: {{ toJson (.Values.podAnnotations | default dict) }} }
    spec:
      {{- include "patina.pod" . | nindent 6 }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      serviceAccountName: {{ $name }}
      # The hook's five seconds count, and an agent's own stop takes up to ten.
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - { topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: {{ $labels }} } }
      initContainers:
        - name: join
          {{- include "patina.agent" . | nindent 10 }}
          command:
            - sh
            - -c
            # The check of `join` also fails while a seed has no name yet, or the store is down. Neither may keep a member from starting.
            - |
              if [ -f "/run/patina/$POD_NAME.machine" ]; then set -- "/run/patina/$POD_NAME.machine"
              else set -- "$@" --token-file /run/patina/token --name "$POD_NAME" --address "$POD_NAME.{{ include "patina.domain" . }}"; fi
              node ops/cli/bin/patina.js join "$@" --etc /var/lib/patina/etc --data /var/lib/patina --no-start || test -f {{ $config }}
            - join
          args: {{ .Values.signers | default (splitList "," (include "patina.firstPods" .)) | toJson }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/patina }
            # Only here, so that no agent can read the keys of another.
            - { name: files, mountPath: /run/patina, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- include "patina.items" .Values.extraVolumeMounts | indent 12 }}
      containers:
        - name: agent
          {{- include "patina.agent" . | nindent 10 }}
          # The image's entry point runs Node under an init process.
          args: [{{ ternary "global" "regional" (eq .Values.cluster "global") }}/bundle/main.js, --config, {{ $config }}]
          ports:
            - { name: api, containerPort: 8080 }
            - { name: gossip, containerPort: 7946 }
            - { name: gossip-udp, containerPort: 7946, protocol: UDP }
          # Kubernetes stops a pod while its Services still lead there. Node waits, since the action `sleep` needs Kubernetes 1.30.
          lifecycle: { preStop: { exec: { command: [node, -e, "setTimeout(() => {}, 5000)"] } } }
          # The port opens only after a restore, or a wait for the store. Both may take any time, as under systemd, so this never gives up.
          startupProbe: { httpGet: { path: /livez, port: api }, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 2147483647 }
          # Longer than the agent's own watchdog, which leaves a report.
          livenessProbe: { httpGet: { path: /livez, port: api }, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 9 }
          readinessProbe: { httpGet: { path: /readyz, port: api }, periodSeconds: 2, timeoutSeconds: 2 }
          volumeMounts:
            - { name: data, mountPath: /var/lib/patina }
            - { name: tmp, mountPath: /tmp }
            {{- include "patina.items" .Values.extraVolumeMounts | indent 12 }}
      volumes:
        - { name: files, secret: { secretName: {{ .Values.secret | default $name | quote }}, defaultMode: 0440 } }
        - { name: tmp, emptyDir: {} }
        {{- include "patina.items" .Values.extraVolumes | indent 8 }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ .Values.storage.size }} } }
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
