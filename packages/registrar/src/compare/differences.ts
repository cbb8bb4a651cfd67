/**
 * Compares Consul's service instances with Patina's, for `patina consul compare`. It pairs up the instances of both
 * sides, and reports each difference that a client could notice, with its likely cause. In this file, `theirs` is
 * Consul's instance and `ours` is Patina's.
 */

export interface Instance {
  /** The service's name in lower case, because Consul ignores case in names. */
  readonly service: string;
  /** The service's name as it was registered. */
  readonly spelling: string;
  readonly node: string;
  readonly id: string;
  /** `HOST:PORT`. */
  readonly address: string;
  /** The tags in sorted order. */
  readonly tags: readonly string[];
  readonly weight: number;
  readonly meta: Readonly<Record<string, string>>;
  readonly isNodeDown: boolean;
  /** The instance's worst check, or undefined if all checks pass. */
  readonly failure: { readonly status: string; readonly text: string } | undefined;
}

export interface Difference {
  /** The name by which an operator can accept the difference, in the form `KIND:SUBJECT`. */
  readonly name: string;
  /** `service`, `node` and `id` are empty where they do not apply. */
  readonly service: string;
  readonly node: string;
  readonly id: string;
  readonly field: "passing" | "name" | "address" | "tags" | "weight" | "meta" | "unsupported" | "hidden";
  readonly consul: string;
  readonly patina: string;
  readonly reason: string;
}

export interface Worker {
  readonly worker: string;
  /** The state of each of the worker's registrars, such as `running`, by the name of its source. */
  readonly registrars: Readonly<Record<string, string>>;
}

/**
 * The keys by which instances are paired, most reliable first. Several are needed, because a Consul node may be named
 * differently from its worker, and a container may have a different id.
 */
const KEYS: readonly ((it: Instance) => string[])[] = [
  ({ service, node, id }) => [service, node.toLowerCase(), id],
  ({ service, address, id }) => [service, address, id],
  ({ service, address }) => [service, address],
];
const NOT_FOLLOWED = "its row does not come from Consul, or its registrar is behind";

/** `workers` is undefined if the datacenter has no region. */
export function differencesOf(
  consul: readonly Instance[],
  patina: readonly Instance[],
  workers: readonly Worker[] | undefined,
): Difference[] {
  // `partners` maps Consul's instances to Patina's, and `unpaired` has the Patina instances that are still available.
  const partners = new Map<Instance, Instance>();
  const unpaired = new Set(patina);
  for (const keyOf of KEYS) {
    const byKey = new Map([...unpaired].map((it) => [JSON.stringify(keyOf(it)), it]));
    for (const theirs of consul.filter((it) => !partners.has(it))) {
      const ours = byKey.get(JSON.stringify(keyOf(theirs)));
      if (ours !== undefined && unpaired.delete(ours)) partners.set(theirs, ours);
    }
  }
  const consulDifferences = consul.flatMap((theirs) => {
    const ours = partners.get(theirs);
    if (ours !== undefined) return pairDifferences(theirs, ours);
    // Report a missing instance even if it is failing, because it would still be missing once it recovers. The
    // exception is a node that is down, since Consul keeps listing terminated nodes for days.
    if (theirs.isNodeDown) return [];
    return differing(theirs, "passing", [statusOf(theirs), "absent"], whyAbsent(theirs, workers));
  });
  const consulNodes = new Map(consul.map(({ service, id, node }) => [`${service} ${id}`, node]));
  const extrasInPatina = [...unpaired].flatMap((it) => {
    if (!isUsed(it)) return [];
    const status = statusOf(it);
    const reason = it.failure?.text ?? whyExtra(consulNodes.get(`${it.service} ${it.id}`));
    return differing(it, "passing", ["absent", status], reason);
  });
  return [...consulDifferences, ...extrasInPatina, ...otherSpellings(patina.filter(isUsed))];
}

/** A final `*` in the pattern stands for any text. */
export function isNamedBy(pattern: string, { name }: Pick<Difference, "name">): boolean {
  return pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}

function statusOf({ failure }: Instance): string {
  return failure?.status ?? "passing";
}

/** Whether the instance gets traffic. On both sides, DNS also returns instances with the status `warning`. */
function isUsed(instance: Instance): boolean {
  return statusOf(instance) !== "critical";
}

/**
 * Reports names that differ only in case. Consul merges them, whereas Patina's clients get the instances of just one
 * spelling.
 */
function otherSpellings(patina: readonly Instance[]): Difference[] {
  // Each service's reference spelling is the one that sorts last, which favours lower case.
  const referenceSpellings = new Map<string, string>();
  for (const { service, spelling } of patina)
    if (spelling > (referenceSpellings.get(service) ?? "")) referenceSpellings.set(service, spelling);
  const why = "Patina keeps names apart that differ in case: register all instances with one spelling";
  return patina.flatMap((it) => differing(it, "name", [referenceSpellings.get(it.service) ?? "", it.spelling], why));
}

function healthDifferences(theirs: Instance, ours: Instance): Difference[] {
  const statuses = [statusOf(theirs), statusOf(ours)] as const;
  if (statuses[0] !== "warning")
    return differing(theirs, "passing", statuses, ours.failure?.text ?? `in Consul, ${theirs.failure?.text}`);
  // In Consul, each client chooses whether to use an instance with a warning. In Patina the registrar chooses for all,
  // so some clients see a change with either setting.
  const why = isUsed(ours)
    ? "Consul's ?passing leaves it out, but its registrar lacks --only-passing"
    : "Consul's DNS returns it by default, but Patina stops it, as with --only-passing";
  return differing(theirs, "passing", statuses, why).map((it) => ({ ...it, name: `warning:${it.service}` }));
}

/** Clients filter and route by metadata. Keys that only Patina has, such as `region`, do not count. */
function metaDifferences(theirs: Instance, ours: Instance): Difference[] {
  const key = Object.keys(theirs.meta).find((it) => theirs.meta[it] !== ours.meta[it]);
  if (key === undefined) return [];
  const textOf = ({ meta }: Instance): string => (Object.hasOwn(meta, key) ? `${key}=${meta[key]}` : "absent");
  return differing(
    theirs,
    "meta",
    [textOf(theirs), textOf(ours)],
    `the table machines lacks the column meta, or ${NOT_FOLLOWED}`,
  );
}

/** Failing instances are compared too, since they get traffic once they recover. */
function pairDifferences(theirs: Instance, ours: Instance): Difference[] {
  const whyTags = `Consul's catalog may override them (enable_tag_override), or ${NOT_FOLLOWED}`;
  const whyAddress = "its worker advertises another address than Consul's node: give the registrar --address";
  return [
    ...healthDifferences(theirs, ours),
    ...differing(theirs, "address", [theirs.address, ours.address], whyAddress),
    ...differing(theirs, "tags", [JSON.stringify(theirs.tags), JSON.stringify(ours.tags)], whyTags),
    ...differing(theirs, "weight", [String(theirs.weight), String(ours.weight)], NOT_FOLLOWED),
    ...metaDifferences(theirs, ours),
  ];
}

/** Returns one difference if the two sides' values of a field differ, and none if they are equal. */
function differing(
  { service, node, id }: Instance,
  field: Difference["field"],
  [consul, patina]: readonly [string, string],
  reason: string,
): Difference[] {
  return consul === patina ? [] : [{ name: `${field}:${service}`, service, node, id, field, consul, patina, reason }];
}

/**
 * Explains an instance that only Patina has. `node` is the node on which Consul has an instance with the same id, if
 * any.
 */
function whyExtra(node: string | undefined): string {
  return node === undefined
    ? "its row does not come from Consul, or Consul's token may not read its service or node"
    : `Consul has this id on ${node}: check that its registrar follows the Consul agent of its own host`;
}

function whyAbsent({ node }: Instance, workers: readonly Worker[] | undefined): string {
  if (workers === undefined) return "no region has its datacenter's name: pair them with --region and --datacenter";
  const worker = workers.find((it) => it.worker.toLowerCase() === node.toLowerCase());
  if (worker === undefined) return "no worker has its node's name: the node is external, or has no registrar";
  const registrar = worker.registrars["consul"];
  if (registrar === undefined) return "its node has no registrar with --from-consul";
  if (registrar !== "running") return "its node's registrar has stopped, or cannot read Consul: see its log";
  return "its registrar's token may not read it, or `patina status` says why it is left out";
}
