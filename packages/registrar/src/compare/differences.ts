/**
 * Compares Consul's service instances with Patina's, for `patina consul compare`. It pairs up the instances of both
 * sides, and reports each difference that a client could notice, with its likely cause.
 *
 * There are four cases: a pair differs in a field, only Consul has an instance, only Patina has it, or a name has
 * several spellings. A difference in the field `passing` covers both health and absence.
 *
 * Most causes lie with a _registrar_, the process on each node (a _worker_, in Patina) that copies the services of the
 * local Consul agent into rows. For example, if it has stopped, a new instance is `passing` in Consul, but `absent` in
 * Patina.
 */
import { pairInstances } from "./pairing.ts";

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

const WHY_NOT_COPIED = "its row does not come from Consul, or its registrar is behind";

/** `workers` is undefined if the datacenter has no region. */
export function differencesOf(
  consul: readonly Instance[],
  patina: readonly Instance[],
  workers: readonly Worker[] | undefined,
): Difference[] {
  const { partners, unpaired } = pairInstances(consul, patina);
  const consulDifferences = consul.flatMap((inConsul) => {
    const inPatina = partners.get(inConsul);
    if (inPatina !== undefined) return pairDifferences(inConsul, inPatina);
    // Report a missing instance even if it is failing, because it would still be missing once it recovers. The
    // exception is a node that is down, since Consul keeps listing terminated nodes for days.
    if (inConsul.isNodeDown) return [];
    return compareField(inConsul, "passing", [statusOf(inConsul), "absent"], whyAbsent(inConsul, workers));
  });
  const consulNodes = new Map(consul.map(({ service, id, node }) => [`${service} ${id}`, node]));
  const extrasInPatina = [...unpaired].flatMap((it) => {
    if (!getsTraffic(it)) return [];
    const status = statusOf(it);
    const reason = it.failure?.text ?? whyExtra(consulNodes.get(`${it.service} ${it.id}`));
    return compareField(it, "passing", ["absent", status], reason);
  });
  return [...consulDifferences, ...extrasInPatina, ...otherSpellings(patina.filter(getsTraffic))];
}

/** A final `*` in the pattern stands for any text. */
export function isNamedBy(pattern: string, { name }: Pick<Difference, "name">): boolean {
  return pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}

function statusOf({ failure }: Instance): string {
  return failure?.status ?? "passing";
}

/** Whether the instance gets traffic. On both sides, DNS also returns instances with the status `warning`. */
function getsTraffic(instance: Instance): boolean {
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
  return patina.flatMap((it) => compareField(it, "name", [referenceSpellings.get(it.service) ?? "", it.spelling], why));
}

function healthDifferences(inConsul: Instance, inPatina: Instance): Difference[] {
  const statuses = [statusOf(inConsul), statusOf(inPatina)] as const;
  if (statusOf(inConsul) !== "warning") {
    // The reason is used only if the statuses differ, and then at least one side has a failing check.
    const failingCheck = inPatina.failure?.text ?? `in Consul, ${inConsul.failure?.text}`;
    return compareField(inConsul, "passing", statuses, failingCheck);
  }
  // In Consul, each client chooses whether to use an instance with a warning. In Patina the registrar chooses for all,
  // so some clients see a change with either setting.
  const why = getsTraffic(inPatina)
    ? "Consul's ?passing leaves it out, but its registrar lacks --only-passing"
    : "Consul's DNS returns it by default, but Patina stops it, as with --only-passing";
  return compareField(inConsul, "passing", statuses, why).map((it) => ({ ...it, name: `warning:${it.service}` }));
}

/** Clients filter and route by metadata. Keys that only Patina has, such as `region`, do not count. */
function metaDifferences(inConsul: Instance, inPatina: Instance): Difference[] {
  const key = Object.keys(inConsul.meta).find((it) => inConsul.meta[it] !== inPatina.meta[it]);
  if (key === undefined) return [];
  const textOf = ({ meta }: Instance): string => (Object.hasOwn(meta, key) ? `${key}=${meta[key]}` : "absent");
  return compareField(
    inConsul,
    "meta",
    [textOf(inConsul), textOf(inPatina)],
    `the table machines lacks the column meta, or ${WHY_NOT_COPIED}`,
  );
}

/** Failing instances are compared too, since they get traffic once they recover. */
function pairDifferences(inConsul: Instance, inPatina: Instance): Difference[] {
  const whyTags = `Consul's catalog may override them (enable_tag_override), or ${WHY_NOT_COPIED}`;
  const whyAddress = "its worker advertises another address than Consul's node: give the registrar --address";
  return [
    ...healthDifferences(inConsul, inPatina),
    ...compareField(inConsul, "address", [inConsul.address, inPatina.address], whyAddress),
    ...compareField(inConsul, "tags", [JSON.stringify(inConsul.tags), JSON.stringify(inPatina.tags)], whyTags),
    ...compareField(inConsul, "weight", [String(inConsul.weight), String(inPatina.weight)], WHY_NOT_COPIED),
    ...metaDifferences(inConsul, inPatina),
  ];
}

/** Returns one difference if the two sides' values of a field differ, and none if they are equal. */
function compareField(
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
