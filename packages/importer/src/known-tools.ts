/** Flattens the objects of `kubectl get -o json` and `docker ps --format json`, so that a table takes the fields that it has columns for. */

export type Fields = Readonly<Record<string, unknown>>;

export interface ToolObject {
  readonly tool: string;
  /** Of two fields for one column, the later counts. */
  readonly fields: readonly (readonly [name: string, value: unknown])[];
}

/** The states of `machines`, by a pod's phase and a container's state. */
const STATES = new Map([
  ...["pending", "created", "configured", "initialized", "restarting"].map((it) => [it, "created"] as const),
  ...["succeeded", "failed", "unknown", "exited", "paused", "stopping"].map((it) => [it, "stopped"] as const),
  ...["removing", "dead"].map((it) => [it, "destroyed"] as const),
  ["running", "started"] as const,
]);

/** Undefined for an object of any other origin. Only `machines` gets Patina's words for states. */
export function toolObject(object: Fields, table: string): ToolObject | undefined {
  const isMachine = table === "machines";
  if ("apiVersion" in object && "kind" in object && isFields(object["metadata"])) {
    const parts = [object["status"], object["spec"], object["metadata"], object, ofKubernetes(object, isMachine)];
    return { tool: "Kubernetes", fields: parts.filter(isFields).flatMap((part) => Object.entries(part)) };
  }
  if (!("Image" in object && "Names" in object && ("ID" in object || "Id" in object))) return undefined;
  return {
    tool: "Docker or Podman",
    fields: [object, ofContainer(object, isMachine)].flatMap((part) => Object.entries(part)),
  };
}

/** The value at a path such as `spec.containers.0.image`. Names may contain points, as those of labels do. */
export function valueAt(value: unknown, path: string): unknown {
  if (!isFields(value)) return undefined;
  if (Object.hasOwn(value, path)) return value[path];
  const names = Object.keys(value).filter((name) => path.startsWith(`${name}.`));
  return names.map((name) => valueAt(value[name], path.slice(name.length + 1))).find((found) => found !== undefined);
}

function ofKubernetes(object: Fields, isMachine: boolean): Fields {
  const at = (path: string): unknown => valueAt(object, path);
  const [phase, ip, port] = ["status.phase", "status.podIP", "spec.containers.0.ports.0.containerPort"].map(at);
  const conditions = at("status.conditions");
  const isUnready =
    Array.isArray(conditions) &&
    conditions.some((it) => valueAt(it, "type") === "Ready" && valueAt(it, "status") !== "True");
  // A started machine gets traffic, which a pod must not while it is unready or ending.
  const serving = at("metadata.deletionTimestamp") ? "stopping" : phase === "Running" && isUnready ? "pending" : phase;
  return {
    id:
      at("metadata.uid") ??
      [at("metadata.name"), at("metadata.namespace")].filter((it) => typeof it === "string").join("."),
    app:
      at("metadata.labels.app.kubernetes.io/name") ??
      at("metadata.labels.app") ??
      at("metadata.labels.k8s-app") ??
      at("metadata.name"),
    state: isMachine ? stateOf(serving) : phase,
    address: typeof ip === "string" && typeof port === "number" ? `${ip.includes(":") ? `[${ip}]` : ip}:${port}` : ip,
    image: at("spec.containers.0.image") ?? at("spec.template.spec.containers.0.image"),
  };
}

/** Docker joins names and labels by commas; Podman has a list and an object. */
function ofContainer({ Names: names, Labels: labels, State: state }: Fields, isMachine: boolean): Fields {
  const [name] = String(names).replace(/^\//, "").split(",");
  const service =
    typeof labels === "string"
      ? /(?:^|,)com\.docker\.compose\.service=([^,]+)/.exec(labels)?.[1]
      : valueAt(labels, "com.docker.compose.service");
  return { name, app: service ?? name, state: isMachine ? stateOf(state) : state };
}

function stateOf(word: unknown): unknown {
  return (typeof word === "string" && STATES.get(word.toLowerCase())) || word;
}

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}
