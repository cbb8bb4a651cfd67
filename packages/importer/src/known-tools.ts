/**
 * Recognises the objects that `kubectl get -o json` and `docker ps --format json` print, so that they can be imported
 * directly. It flattens each object, and derives fields such as `app`, `state` and `address`. The import then uses the
 * fields for which the table has columns, and ignores the rest.
 */

export type Fields = Readonly<Record<string, unknown>>;

export interface ToolObject {
  readonly tool: string;
  /** The flattened fields. If two of them match the same column, the later one wins. */
  readonly fields: readonly (readonly [name: string, value: unknown])[];
}

/** Maps a pod's phase or a container's state to a state of the `machines` table. */
const STATES = new Map([
  ...["pending", "created", "configured", "initialized", "restarting"].map((it) => [it, "created"] as const),
  ...["succeeded", "failed", "unknown", "exited", "paused", "stopping"].map((it) => [it, "stopped"] as const),
  ...["removing", "dead"].map((it) => [it, "destroyed"] as const),
  ["running", "started"] as const,
]);

/** Flattens an object, or returns undefined if no known tool printed it. States are translated only for `machines`. */
export function toolObject(object: Fields, table: string): ToolObject | undefined {
  const isMachine = table === "machines";
  if ("apiVersion" in object && "kind" in object && isFields(object["metadata"])) {
    const parts = [
      object["status"],
      object["spec"],
      object["metadata"],
      object,
      derivedKubernetesFields(object, isMachine),
    ];
    return { tool: "Kubernetes", fields: parts.filter(isFields).flatMap((part) => Object.entries(part)) };
  }
  if (!("Image" in object && "Names" in object && ("ID" in object || "Id" in object))) return undefined;
  return {
    tool: "Docker or Podman",
    fields: [object, derivedContainerFields(object, isMachine)].flatMap((part) => Object.entries(part)),
  };
}

/** Returns the value at a path such as `spec.containers.0.image`. A name may itself contain dots, as labels do. */
export function valueAt(value: unknown, path: string): unknown {
  if (!isFields(value)) return undefined;
  if (Object.hasOwn(value, path)) return value[path];
  const names = Object.keys(value).filter((name) => path.startsWith(`${name}.`));
  return names.map((name) => valueAt(value[name], path.slice(name.length + 1))).find((found) => found !== undefined);
}

function derivedKubernetesFields(object: Fields, isMachine: boolean): Fields {
  const at = (path: string): unknown => valueAt(object, path);
  const phase = at("status.phase");
  const ip = at("status.podIP");
  const port = at("spec.containers.0.ports.0.containerPort");
  const conditions = at("status.conditions");
  const isUnready =
    Array.isArray(conditions) &&
    conditions.some((it) => valueAt(it, "type") === "Ready" && valueAt(it, "status") !== "True");
  // A started machine receives traffic, so a pod that is unready or terminating must not count as running.
  let effectivePhase = phase;
  if (at("metadata.deletionTimestamp")) effectivePhase = "stopping";
  else if (phase === "Running" && isUnready) effectivePhase = "pending";
  return {
    id:
      at("metadata.uid") ??
      [at("metadata.name"), at("metadata.namespace")].filter((it) => typeof it === "string").join("."),
    app:
      at("metadata.labels.app.kubernetes.io/name") ??
      at("metadata.labels.app") ??
      at("metadata.labels.k8s-app") ??
      at("metadata.name"),
    state: isMachine ? stateOf(effectivePhase) : phase,
    address: typeof ip === "string" && typeof port === "number" ? `${ip.includes(":") ? `[${ip}]` : ip}:${port}` : ip,
    image: at("spec.containers.0.image") ?? at("spec.template.spec.containers.0.image"),
  };
}

/** Docker joins names and labels by commas; Podman has a list and an object. */
function derivedContainerFields({ Names: names, Labels: labels, State: state }: Fields, isMachine: boolean): Fields {
  const [name] = String(names).replace(/^\//, "").split(",");
  const service =
    typeof labels === "string"
      ? /(?:^|,)com\.docker\.compose\.service=([^,]+)/.exec(labels)?.[1]
      : valueAt(labels, "com.docker.compose.service");
  return { name, app: service ?? name, state: isMachine ? stateOf(state) : state };
}

/** Translates a tool's state to a machine's state. An unknown state is returned unchanged. */
function stateOf(toolState: unknown): unknown {
  return (typeof toolState === "string" && STATES.get(toolState.toLowerCase())) || toolState;
}

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}
