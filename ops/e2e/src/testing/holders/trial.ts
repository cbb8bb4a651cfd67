/**
 * Tries everything that a holder has on every way and every store, and collects the effects.
 *
 * An effect is _shown_ if marked data came back, or a written row arrived. A request that was only admitted does not show its effect,
 * but it is still enough to contradict an empty cell of the table.
 */
import { X509Certificate } from "node:crypto";
import { AppError, messageOf } from "@patina/base";
import { listCheckpoints, openCheckpointStore, openObjectStore } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { createMemberKey, type KeyPair, signEnrolmentRequest, signIdentity, signRequest } from "@patina/security";
import { newBytes, newNodeId, systemNow } from "@patina/system";
import { succeeds, SystemdHosts } from "@patina/testkit";
import {
  authoritiesOf,
  type Holder,
  issueWith,
  joinTokensOf,
  otherStringsOf,
  pairsOf,
  storeKeysOf,
  storeLoginsOf,
  tokensOf,
} from "./holder.ts";
import { type Cluster, CLUSTERS, MARKED_IP, REGIONS, type Site, type Target } from "./site.ts";
import { type Effect, type ListenerKey, LISTENERS, QUERY_MARK, ROW_ID, tableOf, type Way } from "./ways.ts";
import { type Call, overHttp, type Reply } from "./wire.ts";

interface Evidence {
  readonly effect: Effect;
  readonly cluster: Cluster;
  readonly isShown: boolean;
  readonly how: string;
}

export interface Result {
  readonly evidence: Evidence[];
  /** Leaked keys, and requests that got no answer. */
  readonly faults: string[];
}

/** One form in which a credential, or some other string, is presented. */
interface Form {
  readonly name: string;
  readonly suits: (listener: ListenerKey, way: Way) => boolean;
  readonly present: (call: Call) => Promise<Partial<Call>>;
  /** The holder has signed this certificate itself. */
  readonly isSelfMade?: boolean;
}

const WITHOUT_CREDENTIALS = new Set<ListenerKey>(["api.local.address", "corrosion.admin_socket", "dns.address"]);
const takesHeader = (listener: ListenerKey): boolean =>
  !WITHOUT_CREDENTIALS.has(listener) && listener !== "gossip.address";
/** Well within the minute for which agents accept an identity header, and long enough for them to cache it. */
const SIGN_EVERY_MS = 10_000;

/** A real token is tried on every way. Any other string is tried on the main ways that need the least permission. */
function formsOfText(text: string, isToken: boolean): Form[] {
  const form = (field: string, suits: Form["suits"], present: (call: Call) => Partial<Call>): Form => ({
    name: `${text.slice(0, 23)} as ${field}`,
    suits,
    present: async (call) => present(call),
  });
  const isLookup: Form["suits"] = (listener, { isMain, effect }) =>
    takesHeader(listener) && isMain && effect === (/corrosion|postgres/.test(listener) ? "Read" : "Resolve");
  const isOverHttp: Form["suits"] = (listener, way) => isLookup(listener, way) && !listener.includes("postgres");
  const isConsul: Form["suits"] = (listener, { isMain }) => listener === "consul.address" && isMain;
  return [
    form("bearer token", isToken ? takesHeader : isLookup, () => ({ headers: { authorization: `Bearer ${text}` } })),
    form("whole header", isOverHttp, () => ({ headers: { authorization: text } })),
    form(
      "signature",
      (_listener, { route }) => route === API.getEndpoints,
      () => ({ headers: { authorization: `Patina ${text}` } }),
    ),
    form("Consul's header", isConsul, () => ({ headers: { "x-consul-token": text } })),
    form("Consul's parameter", isConsul, ({ path }) => ({ path: `${path}?token=${encodeURIComponent(text)}` })),
  ];
}

function formsOfPair(pair: KeyPair, isSelfMade: boolean): Form[] {
  const owner = /patina:\/\/[^,]+/.exec(new X509Certificate(pair.certificate).subjectAltName ?? "")?.[0];
  const identities = new Map<string, string>();
  const identify: Form["present"] = async ({ address }) => {
    const [[host = ""], { wallMs }] = [address.split(":"), systemNow()];
    const key = `${host} ${Math.floor(wallMs / SIGN_EVERY_MS)}`;
    const authorization = identities.get(key) ?? (await signIdentity(pair, host, wallMs));
    identities.set(key, authorization);
    return { headers: { authorization } };
  };
  const sign: Form["present"] = async ({ method, path, body }) => ({
    headers: { authorization: await signRequest(pair, { method, path, body: Buffer.from(body) }, systemNow().wallMs) },
  });
  return [
    {
      name: `${owner} in TLS`,
      suits: (listener, { isMain }) => isMain && !WITHOUT_CREDENTIALS.has(listener),
      present: async () => ({ tls: pair }),
      isSelfMade,
    },
    {
      name: `${owner} signing a request`,
      suits: (listener, { isMain }) => isMain && listener === "api.address",
      present: sign,
    },
    {
      name: `${owner} in a header`,
      suits: (listener, { isMain }) => takesHeader(listener) && (isMain || !isSelfMade),
      present: identify,
    },
  ];
}

/** Undefined if the holder cannot reach the listener. */
function addressFor({ sockets = [], reachesDns }: Holder, target: Target, listener: ListenerKey): string | undefined {
  if (listener === "api.local.address" || listener === "corrosion.admin_socket") {
    const socket = target.host.pathOf(target.socket(listener === "api.local.address" ? "api" : "admin"));
    return sockets.includes(socket) ? socket : undefined;
  }
  return listener !== "dns.address" || reachesDns === true ? target.address(listener) : undefined;
}

export class Trials {
  requests = 0;
  readonly #site: Site;
  /** The cluster of each key. Only that cluster's hosts may have the key, and only a signer may send it. */
  readonly #keys: ReadonlyMap<string, Cluster>;
  readonly #ways: ReadonlyMap<Target, readonly (readonly [ListenerKey, Way])[]>;
  /** For each main way, whether it has worked for anybody. Otherwise, its refusals would prove nothing. */
  readonly #hasWorked = new Map<string, boolean>();
  /** Many holders have the same public strings, and each string is tried once. */
  readonly #triedStrings = new Set<string>();
  /** A signer reserves the test's address for the first key that enrols, so all enrolments use this key. */
  readonly #applicantKey = createMemberKey();

  constructor(site: Site, keys: ReadonlyMap<string, Cluster>) {
    this.#site = site;
    this.#keys = keys;
    const listeners = Object.keys(LISTENERS) as ListenerKey[];
    this.#ways = new Map(
      site.agents.map((it) => [it, listeners.flatMap((key) => LISTENERS[key](it).map((way) => [key, way] as const))]),
    );
  }

  /** The main ways on the network that have worked for nobody. */
  deadWays(): string[] {
    return [...this.#hasWorked].flatMap(([name, hasWorked]) => (hasWorked ? [] : [name]));
  }

  /** Uses each credential once in each form, so that the agents cache it. Returns whether any was accepted. */
  async warm(holder: Holder): Promise<boolean> {
    const result: Result = { evidence: [], faults: [] };
    const forms = (await this.#credentialsOf(holder, result)).map((form): Form => ({
      ...form,
      suits: (listener, way) => way.route === API.getEndpoints && form.suits(listener, way),
    }));
    await Promise.all(this.#site.targets.map(async (target) => this.#tryAgent(holder, target, forms, result)));
    return result.evidence.some(({ isShown }) => isShown);
  }

  async run(holder: Holder): Promise<Result> {
    const result: Result = { evidence: [], faults: [] };
    const strings = [...new Set(otherStringsOf(holder))].filter((text) => !this.#triedStrings.has(text));
    // Requests without a credential are the same for everybody on the network.
    const isFirst = this.#triedStrings.size === 0;
    for (const text of strings) this.#triedStrings.add(text);
    const forms: Form[] = [
      ...strings.flatMap((text) => formsOfText(text, false)),
      ...(await this.#credentialsOf(holder, result)),
      {
        name: "no credential",
        suits: (listener) => isFirst || WITHOUT_CREDENTIALS.has(listener),
        present: async () => ({}),
      },
    ];
    await this.#site.untilResolved();
    const local = this.#site.agents.filter((it) => holder.sockets?.includes(it.host.pathOf(it.socket("api"))));
    await Promise.all(
      [...new Set([...this.#site.targets, ...local])].map(async (target) =>
        this.#tryAgent(holder, target, forms, result),
      ),
    );
    for (const cluster of CLUSTERS) result.evidence.push(...(await this.#tryStore(holder, cluster)));
    for (const cluster of holder.databases ?? [])
      result.evidence.push({ effect: "Read", cluster, isShown: false, how: "the database file" });
    for (const cluster of this.#clustersOfKeysIn(holder.texts.join()))
      result.evidence.push({ effect: "Store", cluster, isShown: false, how: "a file with one of the hosts' keys" });
    return result;
  }

  #clustersOfKeysIn(text: string): Set<Cluster> {
    return new Set([...this.#keys].flatMap(([key, cluster]) => (text.includes(key) ? [cluster] : [])));
  }

  /** These include the certificates that the holder can get with a join token or a CA's key. */
  async #credentialsOf(holder: Holder, result: Result): Promise<Form[]> {
    const pairs = pairsOf(holder);
    for (const token of joinTokensOf(holder)) pairs.push(...(await this.#enrol(token, result)));
    const selfMade = (await Promise.all(authoritiesOf(holder).map(issueWith))).flat();
    return [
      ...tokensOf(holder).flatMap((token) => formsOfText(token, true)),
      ...pairs.flatMap((pair) => formsOfPair(pair, false)),
      ...selfMade.flatMap((pair) => formsOfPair(pair, true)),
    ];
  }

  async #enrol(token: string, result: Result): Promise<KeyPair[]> {
    const [key, signer] = [await this.#applicantKey, this.#site.agent("iad-1")];
    const body = await signEnrolmentRequest({ token, name: "applicant", address: SystemdHosts.TEST_IP }, key);
    const { method, path, takes } = API.enrol;
    const way: Way = { send: overHttp, method, path, body, effect: "Certify", isUnmarked: true, isMain: true };
    const reply = await overHttp({
      ...way,
      address: signer.address("api.address"),
      headers: { "content-type": takes },
      tls: {},
    });
    this.#judge(signer, way, reply, "an enrolment", result);
    return reply.outcome === "done" ? [{ key, certificate: (JSON.parse(reply.text) as KeyPair).certificate }] : [];
  }

  async #tryAgent(holder: Holder, target: Target, forms: readonly Form[], result: Result): Promise<void> {
    const { cluster, client } = target;
    const writes = new Map<unknown, string>();
    for (const [listener, way] of this.#ways.get(target) ?? []) {
      const address = addressFor(holder, target, listener);
      if (address === undefined) continue;
      const name = `${listener} ${way.method} ${way.path}`;
      for (const form of forms.filter(({ suits }) => suits(listener, way))) {
        const [id, how] = [`row-${this.requests++}`, `${target.name} ${name} with ${form.name}`];
        const call = { ...way, address, body: way.body.replaceAll(ROW_ID, id) };
        writes.set(id, how);
        const reply = await way
          .send({ ...call, ...(await form.present(call)) })
          .catch((thrown: unknown) => void result.faults.push(`${how}: ${messageOf(thrown)}`));
        if (reply === undefined) continue;
        const isCheckedLater = holder.isRestricted === true && way.checksApps === true;
        this.#judge(target, isCheckedLater ? { ...way, effect: undefined } : way, reply, how, result);
        const isDone = reply.outcome === "done";
        if (way.isMain && listener !== "api.local.address")
          this.#hasWorked.set(name, isDone || this.#hasWorked.get(name) === true);
        if (isDone && form.isSelfMade === true && listener === "gossip.address")
          result.evidence.push({ effect: "Certify", cluster, isShown: true, how });
      }
    }
    for (const [id] of (await client.query(`SELECT * FROM ${tableOf(cluster)}`)).rows) {
      const how = writes.get(id);
      if (how !== undefined) result.evidence.push({ effect: "Write", cluster, isShown: true, how });
    }
  }

  #judge(target: Target, way: Way, { outcome, text }: Reply, how: string, { evidence, faults }: Result): void {
    const { effect, cluster = target.cluster } = way;
    for (const it of REGIONS)
      if (text.includes(MARKED_IP[it])) evidence.push({ effect: "Resolve", cluster: it, isShown: true, how });
    for (const it of CLUSTERS)
      if (text.includes(QUERY_MARK + it)) evidence.push({ effect: "Read", cluster: it, isShown: true, how });
    for (const it of this.#clustersOfKeysIn(text))
      if (effect !== "Certify" || outcome !== "done" || it !== cluster) faults.push(`${how} returns a key of ${it}`);
    if (effect === undefined || outcome === "refused") return;
    // Enrolments and renewals admit everybody, and check the caller afterwards.
    if (effect === "Certify" && outcome !== "done") return;
    const isShown = way.isUnmarked === true && outcome === "done";
    for (const it of effect === "Resolve" && cluster === "global" ? REGIONS : [cluster])
      evidence.push({ effect, cluster: it, isShown, how: outcome === "done" ? how : `${how} (${text.slice(0, 160)})` });
  }

  async #tryStore(holder: Holder, cluster: Cluster): Promise<Evidence[]> {
    const evidence: Evidence[] = [];
    const [{ key: known } = { key: "none" }] = await this.#site.bucket.open(cluster, cluster).list("sealing/");
    for (const login of storeLoginsOf(holder)) {
      const profile = newNodeId();
      await this.#site.bucket.server.addProfile(profile, login);
      const url = `${this.#site.storeOf(cluster)}&profile=${profile}`;
      // Without `create_only=0`, a write would end at the store's preliminary test.
      const [store, key] = [openObjectStore(`${url}&create_only=0`), `v1/${cluster}/trial`];
      const allowed = {
        list: await isAllowed(store.list(`v1/${cluster}/`)),
        read: await isAllowed(store.get(known)),
        write: await isAllowed(store.putIfAbsent(key, newBytes(1))),
        delete: await isAllowed(store.delete(key)),
      };
      let decrypts = false;
      for (const ring of allowed.read ? storeKeysOf(holder) : [])
        decrypts ||= await succeeds(
          listCheckpoints(await openCheckpointStore(url, { ring, entropy: newBytes }), cluster),
        );
      const how = `the access key ${login.id}: ${JSON.stringify({ ...allowed, decrypts })}`;
      if (Object.values(allowed).includes(true))
        evidence.push({ effect: "Store", cluster, isShown: allowed.write && decrypts, how });
    }
    return evidence;
  }
}

/** Throws if the request fails for another reason than a missing permission. */
async function isAllowed(request: Promise<unknown>): Promise<boolean> {
  try {
    await request;
    return true;
  } catch (thrown) {
    if (thrown instanceof AppError && thrown.code === "object-store-access-denied") return false;
    throw thrown;
  }
}
