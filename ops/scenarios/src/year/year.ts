/** One year of one fleet: sets it up, plays its episodes, and audits it after each. */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf, Rng } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import { DEFAULT_APP, Fleet, S3_PROGRAMS } from "@patina/testkit";
import { playAccident } from "./accidents/play.ts";
import { Credentials } from "./checks/credentials.ts";
import { Observers } from "./checks/endpoints.ts";
import { HurtApps } from "./checks/hurt-apps.ts";
import { Ledger, LEDGER_TABLE } from "./checks/ledger.ts";
import { auditMachines } from "./checks/machine-rows.ts";
import { Proxy } from "./checks/proxy.ts";
import { StatusCheck } from "./checks/status.ts";
import { Verdicts } from "./checks/verdicts.ts";
import { passDuring, passQuietly } from "./days.ts";
import { DELAYS_MS, WITHIN_MS } from "./delays.ts";
import { changeSchema, deploy, editSchema, move, startOwnApp } from "./operations/apps.ts";
import { autoscale, drain, drainRegion, replaceRouters, upgrade } from "./operations/hosts.ts";
import { renew, revoke, rotateKeys } from "./operations/keys.ts";
import { restore, rollBack, undo } from "./operations/recovery.ts";
import { DAYS, type Episode, type Operation, type PlannedAccident } from "./plan.ts";
import { SERVED_PORT, Services } from "./services.ts";
import {
  BYSTANDERS_REGION,
  bystandersWorker,
  GLOBAL,
  keepDistance,
  LARGE_APP,
  patina,
  REGIONS,
  ROAMING_APP,
  type Scene,
  workersOf,
  type World,
} from "./world.ts";

const PLAY: Readonly<Record<Operation, (scene: Scene, rng: Rng) => Promise<void>>> = {
  upgrade,
  deploy,
  autoscale,
  drain,
  "drain-region": drainRegion,
  move,
  "change-schema": changeSchema,
  revoke,
  "rotate-keys": rotateKeys,
  "replace-routers": replaceRouters,
  undo,
  "roll-back": rollBack,
  restore,
  renew,
};

const NOTES_TABLE = "CREATE TABLE notes (id INTEGER NOT NULL PRIMARY KEY, note TEXT NOT NULL DEFAULT '');";

const HOSTS = { [GLOBAL]: 2, iad: 3, fra: 2, [BYSTANDERS_REGION]: 1 };
const MACHINES = { small: 40, large: 2000 };
const REMOVED_AFTER = "10m";

export interface YearOrder {
  readonly seed: number;
  readonly episodes: readonly Episode[];
  /** The directory of the installed package. */
  readonly installed: string;
  /** The directory of the release that the first episode upgrades from. */
  readonly release?: string;
}

type Say = World["say"];
type Ends = (() => Promise<unknown>)[];

/** Returns the broken promises. The year ends early only if an operation fails, or the fleet does not recover. */
export async function playYear(order: YearOrder, under: string, say: Say): Promise<string[]> {
  const verdicts = new Verdicts(say);
  const ends: Ends = [];
  try {
    const fleet = await startFleet(order, under, say);
    ends.push(async () => fleet.stop());
    await new Year(worldOf(order, { fleet, verdicts, say }, ends), ends).play(order.episodes);
  } catch (thrown) {
    verdicts.fail("operations", messageOf(thrown));
  }
  const { breaks } = verdicts; // The end of the fleet breaks further promises.
  if (breaks.length > 0 && process.env["PATINA_KEEP"] !== "1") say("--keep leaves the hosts' logs");
  for (const end of ends.toReversed()) await end();
  return breaks;
}

async function startFleet({ installed, release }: YearOrder, under: string, say: Say): Promise<Fleet> {
  const hasS3 = S3_PROGRAMS.every(isInstalled);
  if (!hasS3) say("Ceph is missing, so the checkpoints are in a directory");
  const fleet = await Fleet.start({
    network: "real",
    hosts: HOSTS,
    machines: 0,
    under,
    installed,
    daysAgo: DAYS.all,
    ...(hasS3 ? { checkpoints: "s3" } : {}),
    ...(release === undefined ? {} : { release, madeBy: release }),
  });
  say(`the fleet runs in ${fleet.dir}`);
  return fleet;
}

function worldOf({ seed }: YearOrder, parts: Pick<World, "fleet" | "verdicts" | "say">, ends: Ends): World {
  const { fleet, verdicts, say } = parts;
  const services = new Services(fleet);
  const proxy = isInstalled("haproxy") ? new Proxy(fleet, verdicts, SERVED_PORT) : undefined;
  if (proxy === undefined) say("HAProxy is missing, so no proxy runs");
  const [ledger, credentials] = [new Ledger(fleet, new Rng(seed)), new Credentials(fleet, verdicts)];
  ends.push(
    async () => services.stop(),
    async () => Promise.all([proxy?.stop(), ledger.pause(), credentials.stop()]),
  );
  const store = fleet.checkpoints.startsWith("s3:") ? fleet.store : undefined;
  return { ...parts, store, services, proxy, ledger, credentials, hurtApps: new HurtApps(fleet, verdicts) };
}

class Year {
  readonly #world: World;
  readonly #status: StatusCheck;
  readonly #observers: Observers;
  #day = 0;

  constructor(world: World, ends: Ends) {
    this.#world = world;
    this.#status = new StatusCheck(world);
    this.#observers = new Observers(world);
    ends.push(async () => Promise.all([this.#status.stop(), this.#observers.stop()]));
  }

  async play(episodes: readonly Episode[]): Promise<void> {
    const world = this.#world;
    const { fleet, ledger, credentials, hurtApps, proxy, say } = world;
    await keepDistance(fleet);
    // A router ranks regions by their shortest recent round trips, and has measured the far one without its distance.
    await Promise.all(fleet.hosts(GLOBAL).map(async (router) => router.restart()));
    await fleet.machines.spread(DEFAULT_APP, MACHINES.small, workersOf(fleet));
    for (const region of REGIONS) await editSchema(world, region, (sql) => `${sql}\n${LEDGER_TABLE}\n${NOTES_TABLE}\n`);
    ledger.resume();
    await (episodes[0]?.kind === "upgrade" ? this.#observers.start("small") : this.#startServing());
    say("the fleet serves");
    await this.#audit();
    for (const episode of episodes) {
      await this.#skipTo(episode);
      await this.#playEpisode(episode);
      if (episode.kind === "upgrade") await this.#startServing();
      await this.#audit();
    }
    await this.#observers.stop(); // The bystander would change the index while it is compared.
    await patina(world, "verify", "--all", "--within", "60");
    const counts = [
      `${ledger.acknowledged} acknowledged writes`,
      `${proxy?.answered ?? 0} requests through the proxy`,
      `${proxy?.traffic.judged ?? 0} of them bound to the nearest region`,
      `${credentials.tries} tries of revoked credentials`,
      `${this.#status.alarms} alarms of status`,
      `${hurtApps.judged} hurt apps that it had to name`,
    ];
    say(counts.join(", "));
  }

  /** What follows an upgrade: registrars, the proxy, the other apps, automatic removal and all observers. */
  async #startServing(): Promise<void> {
    const { fleet, services, proxy } = this.#world;
    await this.#observers.stop();
    await Promise.all([
      ...workersOf(fleet).map(async (worker) => services.add(worker)),
      ...REGIONS.map(async (it) => patina(this.#world, "workers", "auto-remove", REMOVED_AFTER, "--region", it)),
      fleet.machines.spread(LARGE_APP, MACHINES.large, workersOf(fleet)),
      fleet.machines.spread(ROAMING_APP, 1, [bystandersWorker(fleet)]),
      ...workersOf(fleet).map(async (worker) => startOwnApp(this.#world, worker)),
    ]);
    await this.#observers.start("all");
    await proxy?.reload();
    await patina(this.#world, "checkpoint", "create"); // The tables and the observer's tokens must outlast an early loss.
  }

  async #playEpisode({ number, day, kind: operation, accidents, seed }: Episode): Promise<void> {
    this.#world.say(`day ${day}, episode ${number}: ${operation}`);
    const happening: Promise<void>[] = [];
    const scene = this.#scene(accidents, happening);
    happening.push(...accidents.map(async (accident) => playAccident(scene, accident)));
    const all = [PLAY[operation](scene, new Rng(seed)), ...happening];
    await Promise.allSettled(all); // After a failure, nothing may start an agent behind the fleet's stop.
    await Promise.all(all);
  }

  #scene(planned: readonly PlannedAccident[], happening: readonly Promise<void>[] = []): Scene {
    const calm = async (): Promise<unknown> => Promise.all(happening);
    const accidents = planned.map(({ kind }) => kind);
    return { ...this.#world, accidents, claimed: new Set(), blank: new Set(), disturbedMs: new Map(), calm };
  }

  async #skipTo({ day, kind, lasting }: Episode): Promise<void> {
    const days = day - this.#day;
    this.#day = day;
    if (lasting === undefined) await passQuietly(this.#world, days, async () => this.#observers.untilRight());
    else {
      await passDuring(this.#scene([lasting]), days, lasting);
      await this.#audit();
    }
    if (kind !== "restore") return;
    // An upload during a jump seems to take days, and is discarded. The loss must hit a backup that has recovered from
    // that, and that has since had to save some writes by itself.
    await patina(this.#world, "checkpoint", "create");
    await delay(2 * DELAYS_MS.checkpoint);
  }

  /** Everything must be right again, and `status` must say so. */
  async #audit(): Promise<void> {
    const { fleet, ledger, verdicts } = this.#world;
    await ledger.pause();
    // A returned worker first merges the deletion of its rows, and then writes them again. In between, all copies are equal too.
    await this.#observers.untilRight();
    for (const cluster of fleet.clusters) await fleet.untilEqual(cluster, WITHIN_MS);
    await ledger.audit(verdicts);
    await auditMachines(fleet, verdicts);
    ledger.resume();
    await Promise.all([this.#observers.untilRight(), patina(this.#world, "status")]);
    verdicts.endAllowances();
  }
}
