/** One year of one fleet: sets it up, plays its episodes, and audits it after each. */
import { messageOf, Rng } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import { buildRelease, Fleet, type Observer, S3_PROGRAMS } from "@patina/testkit";
import { playAbsence, playAccident } from "./accidents.js";
import { Credentials } from "./checks/credentials.js";
import { EARLIER_INTERFACES, observe } from "./checks/endpoints.js";
import { Ledger, LEDGER_TABLE } from "./checks/ledger.js";
import { auditMachines } from "./checks/machine-rows.js";
import { Proxy } from "./checks/proxy.js";
import { StatusCheck } from "./checks/status.js";
import { Verdicts } from "./checks/verdicts.js";
import { WITHIN_MS } from "./delays.js";
import { changeSchema, deploy, editSchema, move } from "./operations/apps.js";
import { autoscale, drain, drainRegion, replaceRouters, upgrade } from "./operations/hosts.js";
import { renew, revoke, rotateKeys } from "./operations/keys.js";
import { restore, rollBack, undo } from "./operations/recovery.js";
import { DAYS, type Episode, type Operation } from "./plan.js";
import { Services } from "./services.js";
import { patina, REGIONS, type Scene, type World } from "./world.js";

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

export interface YearOrder {
  readonly seed: number;
  readonly episodes: readonly Episode[];
  /** The directory of the installed package. */
  readonly installed: string;
  readonly say: (line: string) => void;
}

/** Returns the broken promises. The year ends early only if an operation fails, or the fleet does not recover. */
export async function playYear(order: YearOrder): Promise<string[]> {
  const verdicts = new Verdicts(order.say);
  const ends: (() => Promise<unknown>)[] = [];
  try {
    const world = await setUp(order, verdicts, ends);
    await new Year(world, ends).play(order.episodes);
  } catch (thrown) {
    verdicts.fail("operations", messageOf(thrown));
  }
  const { breaks } = verdicts; // The end of the fleet breaks further promises.
  if (breaks.length > 0 && process.env["PATINA_KEEP"] !== "1") order.say("--keep leaves the hosts' logs");
  for (const end of ends.toReversed()) await end();
  return breaks;
}

async function setUp(order: YearOrder, verdicts: Verdicts, ends: (() => Promise<unknown>)[]): Promise<World> {
  const { seed, episodes, installed, say } = order;
  const hasS3 = S3_PROGRAMS.every(isInstalled);
  if (!hasS3) say("Ceph or libfaketime is missing, so the checkpoints are in a directory");
  const release = episodes[0]?.kind === "upgrade" ? buildRelease("b5eda3d") : undefined;
  const fleet = await Fleet.start({
    installed,
    daysAgo: DAYS.all,
    ...(hasS3 ? { checkpoints: "s3" } : {}),
    ...(release === undefined ? {} : { release, madeBy: release }),
  });
  ends.push(async () => fleet.stop());
  say(`the fleet runs in ${fleet.dir}`);
  const services = new Services(fleet, await freePorts(1));
  const proxy = isInstalled("haproxy") ? new Proxy(fleet, verdicts, services.port) : undefined;
  if (proxy === undefined) say("HAProxy is missing, so no proxy runs");
  const [ledger, credentials] = [new Ledger(fleet, new Rng(seed)), new Credentials(fleet, verdicts)];
  ends.push(
    async () => services.stop(),
    async () => Promise.all([proxy?.stop(), ledger.pause(), credentials.stop()]),
  );
  return { fleet, store: hasS3 ? fleet.store : undefined, services, proxy, verdicts, ledger, credentials, say };
}

class Year {
  readonly #world: World;
  readonly #status: StatusCheck;
  #observer: Observer | undefined;
  #day = 0;

  constructor(world: World, ends: (() => Promise<unknown>)[]) {
    this.#world = world;
    this.#status = new StatusCheck(world.fleet, world.verdicts);
    ends.push(async () => Promise.all([this.#status.stop(), this.#observer?.stop()]));
  }

  async play(episodes: readonly Episode[]): Promise<void> {
    const world = this.#world;
    const { fleet, verdicts, ledger, credentials, proxy, say } = world;
    for (const region of REGIONS) await editSchema(world, region, (sql) => `${sql}\n${LEDGER_TABLE}\n${NOTES_TABLE}\n`);
    ledger.resume();
    if (episodes[0]?.kind === "upgrade") this.#observer = await observe(fleet, verdicts, EARLIER_INTERFACES);
    else await this.#startServing();
    say("the fleet serves");
    await this.#audit();
    for (const episode of episodes) {
      await this.#skipTo(episode);
      await this.#playEpisode(episode);
      if (episode.kind === "upgrade") await this.#startServing();
      await this.#audit();
    }
    await patina(world, "verify", "--all", "--within", "60");
    const counts = [
      `${ledger.acknowledged} acknowledged writes`,
      `${proxy?.answered ?? 0} requests through the proxy`,
      `${credentials.tries} tries of revoked credentials`,
      `${this.#status.alarms} alarms of status`,
    ];
    say(counts.join(", "));
  }

  /** Registrars, the proxy, and the observer of all interfaces. */
  async #startServing(): Promise<void> {
    const { fleet, services, proxy, verdicts } = this.#world;
    await this.#observer?.stop();
    await Promise.all(fleet.workers.map(async (worker) => services.add(worker)));
    this.#observer = await observe(fleet, verdicts);
    await proxy?.reload();
    await patina(this.#world, "checkpoint", "create"); // The tables and the observer's tokens must outlast an early loss.
  }

  async #playEpisode({ number, day, kind: operation, accidents, seed }: Episode): Promise<void> {
    this.#world.say(`day ${day}, episode ${number}: ${operation}`);
    const happening: Promise<void>[] = [];
    const scene = this.#scene(happening);
    happening.push(...accidents.map(async (accident) => playAccident(scene, accident)));
    const all = [PLAY[operation](scene, new Rng(seed)), ...happening];
    await Promise.allSettled(all); // After a failure, nothing may start an agent behind the fleet's stop.
    await Promise.all(all);
  }

  #scene(happening: readonly Promise<void>[]): Scene {
    const calm = async (): Promise<unknown> => Promise.all(happening);
    return { ...this.#world, claimed: new Set(), blank: new Set(), disturbedMs: new Map(), calm };
  }

  /** Leases and followed apps run out in a jump of the clocks, as they never would in days that really pass. */
  async #skipTo({ day, hasAbsence = false, seed }: Episode): Promise<void> {
    const { fleet, verdicts } = this.#world;
    if (day === this.#day) return;
    const end = verdicts.allow({ endpoints: ({ kind }) => kind === "missing" });
    const hours = (day - this.#day) * 24;
    await (hasAbsence ? playAbsence(this.#scene([]), seed, hours) : fleet.skip({ hours }));
    this.#day = day;
    await this.#observer?.untilRight(WITHIN_MS);
    end(0);
    if (hasAbsence) await this.#audit();
  }

  /** Everything must be right again, and `status` must say so. */
  async #audit(): Promise<void> {
    const { fleet, ledger, verdicts } = this.#world;
    await ledger.pause();
    for (const cluster of fleet.clusters) await fleet.untilEqual(cluster, WITHIN_MS);
    await ledger.audit(verdicts);
    await auditMachines(fleet, verdicts);
    ledger.resume();
    await Promise.all([this.#observer?.untilRight(WITHIN_MS), patina(this.#world, "status")]);
    verdicts.endAllowances();
  }
}
