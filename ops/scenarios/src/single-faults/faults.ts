/** Causes each fault, proves that it has taken effect, and ends it. */
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { messageOf, must, Rng } from "@patina/base";
import { expectThat, type Fleet, type Host, startProgram, STRACE, until } from "@patina/testkit";
import { BLOCKED_MS, type FaultName, FLAP, GLOBAL, NEAR } from "./cases.ts";
import { CRASH_SIGNAL, sharedMs } from "./host/order.ts";
import type { Stage } from "./stage.ts";

const SYNC_MS = 2000;
/** When the scenario checks which threads of a blocked agent are stopped. */
const CHECK_THREADS_AFTER_MS = BLOCKED_MS - 3000;
const MTU_BYTES = 1400;
const META = { keys: 6, bytes: 500 } as const;
const STALLED = ["stalled-replication", "overdue-changes"];
const STORE_TROUBLE = ["failing-checkpoints", "unreadable-store", "separate-store"];
const LOSS_PERCENT = 10;
/** Longer than the ten seconds after which a router counts a region as lost. */
const ROUTER_CUT_MS = 15_000;
/** Lets the router hear the region again. */
const ROUTER_BACK_MS = 3000;
const BULK = { rowsMax: 100_000, rowsMin: 5000, rowsPerWrite: 1000, apps: 20, lastsMs: 15_000 } as const;
/** A megabyte, so that the room inside a database and its log is soon used up. The fault begins only then. */
const FILLER = { rows: 20, bytes: 50_000, withinMs: 90_000 } as const;
/** For requests that were under way when their machine ended. */
const UNDER_WAY_MS = 1000;

export interface Ongoing {
  /** When the fault began, if its function has prepared it first. */
  readonly beganMs?: number;
  /** When the last step was done, if the fault has several. The time of its hold counts from then. */
  readonly doneMs?: number;
  /** Set if the fault ends by itself. Later requests are not judged. */
  readonly lastsMs?: number;
  /** Throws unless the fault has taken effect. It is called just before the end. */
  readonly prove: () => Promise<unknown> | void;
  readonly end?: () => Promise<unknown> | void;
}

type Fault = (stage: Stage, victims: readonly Host[]) => Promise<Ongoing>;
type AtHost = (stage: Stage, host: Host) => Promise<Ongoing> | Ongoing;
type Packets = NonNullable<Parameters<Fleet["drop"]>[1]>;

function each(fault: AtHost): Fault {
  return async (stage, victims) => {
    const all = await Promise.all(victims.map(async (host) => fault(stage, host)));
    return {
      prove: async () => Promise.all(all.map(async (it) => it.prove())),
      end: async () => Promise.all(all.map(async (it) => it.end?.())),
    };
  };
}

function portIn(address: string): number {
  return Number(address.split(":").at(-1));
}

async function untilReports(hosts: readonly Host[], kinds: readonly string[]): Promise<void> {
  const counts = async (): Promise<number[]> =>
    Promise.all(hosts.flatMap((host) => kinds.map(async (kind) => host.metric("patina_findings", `"${kind}"`))));
  const what = `${hosts.map(({ name }) => name).join(" or ")} reports ${kinds.join(" or ")}`;
  await until(what, async () => (await counts()).some((count) => count > 0));
}

function expectNoAnswers({ traffic }: Stage, { name }: Host, sinceMs: number): void {
  const isServing = traffic.requests.some((it) => it.answeredBy === name && it.sentMs > sinceMs + UNDER_WAY_MS);
  expectThat(!isServing, `the machines of ${name} still answer`);
}

function stoppedThreadsOf(pid: number): string[] {
  const dir = `/proc/${pid}/task`;
  return readdirSync(dir).filter((thread) => /^State:\s+[tT]/m.test(readFileSync(join(dir, thread, "status"), "utf8")));
}

function dropping({ fleet }: Stage, host: Host, ...kinds: readonly Packets[]): Ongoing {
  const ends = kinds.map((packets) => fleet.drop([host], packets));
  return {
    prove: () => expectThat(fleet.dropped(host) > 0, `no packet of ${host.name} was dropped`),
    end: () => ends.forEach((end) => end()),
  };
}

const crash: AtHost = async (_, host) => {
  const { pid } = host;
  await host.crash();
  return {
    prove: () => expectThat(host.isRunning && host.pid !== pid, `the agent of ${host.name} has not restarted`),
  };
};

const stop: AtHost = async (_, host) => {
  await host.stop();
  return {
    prove: () => expectThat(!host.isRunning, `the agent of ${host.name} still runs`),
    end: async () => host.start(),
  };
};

const freeze: AtHost = (_, host) => {
  host.freeze();
  const isStopped = (): boolean => /^State:\s+T/m.test(readFileSync(`/proc/${host.pid}/status`, "utf8"));
  return { prove: () => expectThat(isStopped(), `the agent of ${host.name} is not frozen`), end: () => host.thaw() };
};

const powerLoss: AtHost = async (stage, host) => {
  await stage.fleet.powerOff(host);
  const offMs = sharedMs();
  const prove = (): void => {
    expectThat(!host.isRunning, `the agent of ${host.name} still runs`);
    expectNoAnswers(stage, host, offMs);
  };
  return { prove, end: async () => stage.boot(host) };
};

const fullDisk: AtHost = async ({ fleet }, host) => {
  host.fillDisk();
  const writer = must(fleet.peersOf(host)[0], "a peer");
  let round = 0;
  const isRefusing = async (): Promise<boolean> => {
    const role = `${round++}`.padEnd(FILLER.bytes, "x");
    const body = Array.from({ length: FILLER.rows }, (_, n) => {
      return { id: `filler-${writer.name}-${n}`, app: "filler", worker: writer.name, role };
    });
    await writer.client.request("/v1/tables/machines/rows", { method: "PUT", body });
    return (await host.readiness()).warnings?.some((it) => it.includes("refuses writes")) === true;
  };
  if (host.cluster !== GLOBAL) await until(`${host.name} refuses writes`, isRefusing, FILLER.withinMs);
  return { prove: async () => untilReports([host], ["unwritable-disk"]), end: () => host.freeDisk() };
};

/** strace joins the running agent, which a restart with slow syncs would keep away for long. */
const slowSyncs: AtHost = (_, host) => {
  const log = join(host.dir, "syncs.log");
  const calls = "fsync,fdatasync";
  const slowed = ["-e", `trace=${calls}`, "-e", `inject=${calls}:delay_enter=${SYNC_MS * 1000}`];
  const strace = startProgram(STRACE, ["-f", "-qq", "-o", log, "-e", "signal=none", ...slowed, "-p", `${host.pid}`]);
  const isSlow = (): boolean => existsSync(log) && readFileSync(log, "utf8").includes("DELAYED");
  return {
    prove: async () => until(() => `a sync of ${host.name} is delayed: ${strace.output()}`, isSlow),
    end: async () => strace.stop("SIGTERM"),
  };
};

/** Without `-f`, strace holds only the main thread, at the next turn of its event loop. The DNS thread keeps running. */
const blockedThread: AtHost = (stage, host) => {
  const { pid, name } = host;
  stage.setPlainResolvers(host, 2);
  const calls = "/^epoll_p?wait";
  const held = ["-e", `trace=${calls}`, "-e", `inject=${calls}:delay_enter=${BLOCKED_MS * 1000}:when=1`];
  const strace = startProgram(STRACE, ["-qq", "-o", "/dev/null", ...held, "-p", `${pid}`]);
  const stopped = delay(CHECK_THREADS_AFTER_MS)
    .then(() => stoppedThreadsOf(pid).join())
    .catch(messageOf);
  const prove = async (): Promise<void> => {
    const threads = await stopped;
    expectThat(
      threads === `${pid}`,
      `the stopped threads of ${name} were [${threads}], not [${pid}]. ${strace.output()}`,
    );
  };
  const end = async (): Promise<void> => {
    await strace.stop("SIGTERM");
    stage.setPlainResolvers(host, 1);
  };
  return { prove, end };
};

/** Datagrams of gossip have its port at both ends, so one rule covers them. */
const packetLoss: AtHost = (stage, host) => {
  const [gossip, api, dns] = [portIn(host.gossip), portIn(host.api), portIn(host.dns)];
  const kinds: Packets[] = [
    ...[gossip, api, dns].map((toPort) => ({ toPort })),
    ...[api, dns].map((fromPort) => ({ fromPort })),
    { protocol: "tcp", fromPort: gossip },
  ];
  return dropping(stage, host, ...kinds.map((it) => ({ ...it, percent: LOSS_PERCENT })));
};

/** Small rows would fit through, so the deploy's machines get more metadata than a packet holds, also after compression. */
const wrongMtu: AtHost = (stage, host) => {
  const rng = new Rng(1);
  const noise = (): string => Array.from({ length: META.bytes }, () => rng.below(36).toString(36)).join("");
  const drop = dropping(stage, host, { aboveBytes: MTU_BYTES });
  stage.setMeta(Object.fromEntries(Array.from({ length: META.keys }, (_, n) => [`noise${n}`, noise()])));
  const prove = async (): Promise<void> => {
    await drop.prove();
    if (host.cluster !== GLOBAL) await untilReports(stage.fleet.hosts(host.cluster), STALLED);
  };
  const end = async (): Promise<void> => {
    stage.setMeta({});
    await drop.end?.();
  };
  return { prove, end };
};

const clock: AtHost = async (_, host) => {
  await host.setClock({ hours: 1 });
  return {
    prove: async () => untilReports([host], ["wrong-clock", "unconfirmed-clock"]),
    end: async () => host.correctClock(),
  };
};

const serviceCrash: AtHost = (stage, host) => {
  const toggle = (): void => void process.kill(stage.programOf(host).pid, CRASH_SIGNAL);
  toggle();
  const crashedMs = sharedMs();
  return { prove: () => expectNoAnswers(stage, host, crashedMs), end: toggle };
};

const flapping: AtHost = ({ fleet }, host) => {
  let [flaps, heal]: [number, (() => void) | undefined] = [0, undefined];
  let timer: NodeJS.Timeout;
  const down = (): void => {
    heal = fleet.drop([host]);
    timer = setTimeout(up, FLAP.downMs);
  };
  const up = (): void => {
    if (fleet.dropped(host) > 0) flaps++;
    heal?.();
    timer = setTimeout(down, FLAP.upMs);
  };
  down();
  const end = (): void => {
    clearTimeout(timer);
    heal?.();
  };
  return { prove: () => expectThat(flaps >= 2, `the link of ${host.name} has flapped ${flaps} times`), end };
};

/** Writes as fast as the worker accepts. The rows stay. */
const bulkLoad: AtHost = async (_, host) => {
  let rows = 0;
  const endMs = sharedMs() + BULK.lastsMs;
  for (; rows < BULK.rowsMin || (rows < BULK.rowsMax && sharedMs() < endMs); rows += BULK.rowsPerWrite) {
    const body = Array.from({ length: BULK.rowsPerWrite }, (__, n) => {
      const [id, app] = [`bulk-${rows + n}`, `bulk-${n % BULK.apps}`];
      return { id, app, worker: host.name, state: "started", address: `${host.ip}:9` };
    });
    await host.client.request("/v1/tables/machines/rows", { method: "PUT", body });
  }
  return { prove: async () => host.client.request(`/v1/tables/machines/rows?id=bulk-${rows - 1}`) };
};

/** A file takes the place of the store's directory, so that no agent can create it again. */
const lostStore: Fault = async ({ fleet }) => {
  const dir = fileURLToPath(fleet.checkpoints);
  renameSync(dir, `${dir}.lost`);
  writeFileSync(dir, "");
  await fleet.nameServer.stop();
  const end = async (): Promise<void> => {
    rmSync(dir);
    renameSync(`${dir}.lost`, dir);
    await fleet.nameServer.start();
  };
  return { prove: async () => untilReports(fleet.workers, STORE_TROUBLE), end };
};

/** The far callers' router is cut off from their nearest region, so they leave it. Then they have to come back to it. */
const bothRouters: Fault = async (stage, victims) => {
  const { fleet } = stage;
  const first = must(victims[0], "a router");
  const cut = dropping(stage, first, { to: fleet.hosts(NEAR) });
  await delay(ROUTER_CUT_MS);
  try {
    await cut.prove();
  } finally {
    await cut.end?.();
  }
  await delay(ROUTER_BACK_MS);
  const beganMs = sharedMs();
  return { ...(await each(powerLoss)(stage, fleet.peersOf(first))), beganMs };
};

const upgrade: Fault = async (stage) => {
  const hosts = stage.outdated;
  for (const host of hosts) await stage.upgrade(host);
  return { doneMs: sharedMs(), prove: () => expectThat(hosts.length > 0, "no host ran the last release") };
};

export const FAULTS: Readonly<Record<FaultName, Fault>> = {
  crash: each(crash),
  stop: each(stop),
  freeze: each(freeze),
  "power-loss": each(powerLoss),
  "full-disk": each(fullDisk),
  "slow-syncs": each(slowSyncs),
  mute: each((stage, host) => dropping(stage, host, { oneWay: true })),
  "packet-loss": each(packetLoss),
  mtu: each(wrongMtu),
  clock: each(clock),
  "service-crash": each(serviceCrash),
  "closed-gossip": each((stage, host) => dropping(stage, host, { toPort: portIn(host.gossip) })),
  flapping: each(flapping),
  "blocked-thread": async (stage, victims) => ({ ...(await each(blockedThread)(stage, victims)), lastsMs: BLOCKED_MS }),
  "bulk-load": each(bulkLoad),
  "lost-store": lostStore,
  "lost-region": async (stage) => each(powerLoss)(stage, stage.fleet.hosts(NEAR)),
  "lost-global-tier": async (stage) => each(powerLoss)(stage, stage.fleet.hosts(GLOBAL)),
  "both-routers": bothRouters,
  upgrade,
};
