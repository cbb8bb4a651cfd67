/** Decides where the callers of Consul and of Patina would get different instances, and guesses why. */

export interface Instance {
  /** In lower case, since Consul's names ignore it. */
  readonly service: string;
  /** As it was registered. */
  readonly spelling: string;
  readonly node: string;
  readonly id: string;
  /** `HOST:PORT`. */
  readonly address: string;
  /** Sorted. */
  readonly tags: readonly string[];
  readonly weight: number;
  readonly meta: Readonly<Record<string, string>>;
  readonly isNodeDown: boolean;
  /** The worst of its checks. Undefined while all pass. */
  readonly failure: { readonly status: string; readonly text: string } | undefined;
}

export interface Difference {
  /** `KIND:SUBJECT`, by which an operator accepts it. */
  readonly name: string;
  /** These three are empty where they do not apply. */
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
  readonly registrars: Readonly<Record<string, string>>;
}

/** From the surest sign that two instances are one. A node need not have its worker's name, nor a container Consul's id. */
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
  const [partners, unpaired] = [new Map<Instance, Instance>(), new Set(patina)];
  for (const keyOf of KEYS) {
    const byKey = new Map([...unpaired].map((it) => [JSON.stringify(keyOf(it)), it]));
    for (const theirs of consul.filter((it) => !partners.has(it))) {
      const ours = byKey.get(JSON.stringify(keyOf(theirs)));
      if (ours !== undefined && unpaired.delete(ours)) partners.set(theirs, ours);
    }
  }
  const ofConsul = consul.flatMap((theirs) => {
    const ours = partners.get(theirs);
    if (ours !== undefined) return between(theirs, ours);
    // A failing instance would still be absent after it recovers. However, Consul lists a terminated node for days.
    if (theirs.isNodeDown) return [];
    return differing(theirs, "passing", [statusOf(theirs), "absent"], whyAbsent(theirs, workers));
  });
  const nodes = new Map(consul.map(({ service, id, node }) => [`${service} ${id}`, node]));
  const ofPatina = [...unpaired].flatMap((it) =>
    isUsed(it)
      ? differing(
          it,
          "passing",
          ["absent", statusOf(it)],
          it.failure?.text ?? whyExtra(nodes.get(`${it.service} ${it.id}`)),
        )
      : [],
  );
  return [...ofConsul, ...ofPatina, ...otherSpellings(patina.filter(isUsed))];
}

/** A final `*` in the pattern stands for any text. */
export function isNamedBy(pattern: string, { name }: Pick<Difference, "name">): boolean {
  return pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}

function statusOf({ failure }: Instance): string {
  return failure?.status ?? "passing";
}

/** The DNS of both sides also gives out an instance that warns. */
function isUsed(instance: Instance): boolean {
  return statusOf(instance) !== "critical";
}

/** Consul merges names that differ only in case. Patina's callers get the instances of one of them. */
function otherSpellings(patina: readonly Instance[]): Difference[] {
  const usual = new Map<string, string>();
  for (const { service, spelling } of patina) if (spelling > (usual.get(service) ?? "")) usual.set(service, spelling);
  const why = "Patina keeps names apart that differ in case: register all instances with one spelling";
  return patina.flatMap((it) => differing(it, "name", [usual.get(it.service) ?? "", it.spelling], why));
}

function inHealth(theirs: Instance, ours: Instance): Difference[] {
  const statuses = [statusOf(theirs), statusOf(ours)] as const;
  if (statuses[0] !== "warning")
    return differing(theirs, "passing", statuses, ours.failure?.text ?? `in Consul, ${theirs.failure?.text}`);
  // Consul leaves this choice to each client, so either setting of the registrar changes the answer for some of them.
  const why = isUsed(ours)
    ? "Consul's ?passing leaves it out, but its registrar lacks --only-passing"
    : "Consul's DNS returns it by default, but Patina stops it, as with --only-passing";
  return differing(theirs, "passing", statuses, why).map((it) => ({ ...it, name: `warning:${it.service}` }));
}

/** Clients filter and route by metadata. Keys that only Patina has, such as `region`, do not count. */
function inMeta(theirs: Instance, ours: Instance): Difference[] {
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
function between(theirs: Instance, ours: Instance): Difference[] {
  const whyTags = `Consul's catalog may override them (enable_tag_override), or ${NOT_FOLLOWED}`;
  const whyAddress = "its worker advertises another address than Consul's node: give the registrar --address";
  return [
    ...inHealth(theirs, ours),
    ...differing(theirs, "address", [theirs.address, ours.address], whyAddress),
    ...differing(theirs, "tags", [JSON.stringify(theirs.tags), JSON.stringify(ours.tags)], whyTags),
    ...differing(theirs, "weight", [String(theirs.weight), String(ours.weight)], NOT_FOLLOWED),
    ...inMeta(theirs, ours),
  ];
}

function differing(
  { service, node, id }: Instance,
  field: Difference["field"],
  [consul, patina]: readonly [string, string],
  reason: string,
): Difference[] {
  return consul === patina ? [] : [{ name: `${field}:${service}`, service, node, id, field, consul, patina, reason }];
}

/** `node` is where Consul has an instance with the same id. */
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
  if (registrar !== "running") return "its node's registrar has ended, or cannot read Consul: see its log";
  return "its registrar's token may not read it, or `patina status` says why it is left out";
}
