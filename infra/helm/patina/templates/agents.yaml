{{- $name := .Release.Name }}
{{- $labels := include "patina.labels" (list . "agent") }}
{{- $config := printf "/var/lib/patina/etc/%s.toml" (required "Set cluster to a region's name, or to global." .Values.cluster) }}
{{- if lt (int .Values.memoryMiB) 2048 }}{{ fail "memoryMiB must be at least 2048." }}{{ end }}
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $name }}, labels: {{ $labels }}, annotations: {{ toJson .Values.serviceAccountAnnotations }} }
automountServiceAccountToken: false
---
# This headless Service gives each pod a DNS name. It includes pods that are not ready, because agents must find each
# other to become ready.
apiVersion: v1
kind: Service
metadata: { name: {{ $name }}, labels: {{ $labels }} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports: [{ name: api, port: 8080 }]
{{- /* Every certificate includes the name patina-CLUSTER. Create a Service for it, unless another has that name. */}}
{{- $shared := regexReplaceAll "-+$" (printf "patina-%s" .Values.cluster | trunc 63) "" }}
{{- $there := lookup "v1" "Service" .Release.Namespace $shared }}
{{- $isFree := and (ne $shared $name) (or (empty $there) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $there) $name)) }}
{{- range list (printf "%s-api" $name) (ternary $shared "" $isFree) | compact | uniq }}
---
# This Service is for clients, and includes only the agents that are ready.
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
  # Pods start in parallel, because an agent without data becomes ready only after it has reached another agent.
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
      # The grace period covers the five-second preStop hook, and up to ten seconds for the agent to shut down.
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - { topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: {{ $labels }} } }
      initContainers:
        - name: join
          {{- include "patina.agent" . | nindent 10 }}
          command:
            - sh
            - -c
            # `join` can fail if a seed has no DNS name yet, or if the object store is down. An existing member must
            # still start, so the failure is ignored if the pod already has a configuration file.
            - |
              if [ -f "/run/patina/$POD_NAME.machine" ]; then set -- "/run/patina/$POD_NAME.machine"
              else set -- "$@" --token-file /run/patina/token --name "$POD_NAME" --address "$POD_NAME.{{ include "patina.domain" . }}"; fi
              node ops/cli/bin/patina.js join "$@" --etc /var/lib/patina/etc --data /var/lib/patina --no-start || test -f {{ $config }}
            - join
          args: {{ .Values.signers | default (splitList "," (include "patina.firstPods" .)) | toJson }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/patina }
            # Only the init container mounts the Secret, so that no agent can read another agent's keys.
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
          # Delay the shutdown, because Kubernetes stops a pod while its Services are still sending it requests. The
          # hook uses Node, because the built-in `sleep` action needs Kubernetes 1.30.
          lifecycle: { preStop: { exec: { command: [node, -e, "setTimeout(() => {}, 5000)"] } } }
          # The startup probe never gives up. The agent may have to wait for the object store or restore a checkpoint
          # before it opens its port, and neither step has a time limit.
          startupProbe: { httpGet: { path: /livez, port: api }, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 2147483647 }
          # This probe waits longer than the agent's watchdog, so that the watchdog can write its crash record first.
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
