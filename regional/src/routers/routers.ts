/**
 * Keeps a worker's list of routers ("global agents" in the log) up to date, so that all routers can be replaced without
 * changing the setting `global.apis`. In each "round", the worker asks the known routers which routers are running. If
 * no router responds, the worker asks a peer. The list is saved in `routers.json` for the next start.
 *
 * The class also tracks whether the fleet has no routers at all (`isStandalone` and `isWholeFleet`).
 *
 * The list is not a replicated row, because a restore would roll it back.
 */
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { isUpFor, Rng } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { afterAnswers, type RouterList, routersInOrder, withRouters } from "@patina/publisher";
import { BackgroundFile, everySecondsWithoutOverlap, newSeed, systemNow } from "@patina/system";
import { askPeerForRouters, askRoutersForMembers } from "./router-queries.ts";
import { listAtStart, readSavedList } from "./saved-routers.ts";
import { startStandaloneChecks, type StandaloneCheckOptions } from "./standalone.ts";

/** The shortest pause between two rounds of requests. */
const PAUSE_MIN_SECONDS = 5;
/** Each peer adds this much to the average pause, so a router gets about one request per region in this time. */
const PAUSE_PER_MEMBER_MS = 5000;
const PAUSE_MAX_MS = 3_600_000;
const AS_SOON_AS_POSSIBLE = -Infinity;

type Agent = StandaloneCheckOptions["agent"] &
  Pick<Daemon, "apiUrl" | "log"> & { readonly config: { readonly node_dir: string } };

export class Routers {
  readonly #listeners: (() => void)[] = [];
  readonly #stopped = new AbortController();
  readonly #rng = new Rng(newSeed());
  readonly #wholeFleetListeners: (() => void)[] = [];
  /** `global.standalone` declares a fleet without routers. The setting becomes outdated if routers are added later. */
  readonly #isConfiguredStandalone: boolean;
  #isWholeFleet = false;
  /** The routers' URLs: `configured` in the settings, `learned` since then, and `silent` in the last round. */
  #list: RouterList;
  #nextRoundMs = AS_SOON_AS_POSSIBLE;

  constructor(configured: readonly string[], isConfiguredStandalone = false) {
    this.#list = { configured, learned: [], silent: [] };
    this.#isConfiguredStandalone = isConfiguredStandalone;
  }

  /** The routers' URLs in order of preference. Callers that pass the same key get the same order. */
  urlsInOrderFor(key: string): string[] {
    return routersInOrder(this.#list, key);
  }

  onChanged(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Whether this worker believes that the fleet has no routers: `global.standalone` is set, and no router is known. */
  get isStandalone(): boolean {
    return this.#isConfiguredStandalone && this.#list.configured.length + this.#list.learned.length === 0;
  }

  /**
   * Whether `isStandalone` is confirmed: the worker's replica is current, and its peers know no router either. This
   * region is then the whole fleet, so the worker may report an app as absent without asking a router.
   */
  get isWholeFleet(): boolean {
    return this.#isWholeFleet;
  }

  onWholeFleetChanged(listener: () => void): void {
    this.#wholeFleetListeners.push(listener);
  }

  /** Loads the saved list, and keeps it up to date until the agent stops. */
  start(agent: Agent): void {
    if (!this.#acceptsRouters) return;
    const path = join(agent.config.node_dir, "routers.json");
    const saved = readSavedList(path);
    this.#setList(listAtStart(this.#list, saved, agent.apiUrl));

    // Save the list after each change, and also now if there are routers but no file yet.
    const file = new BackgroundFile(path, (err) => {
      if (err !== undefined)
        agent.log.warn({ err }, "cannot keep the addresses of the global agents for the next start");
    });
    this.onChanged(() => {
      agent.log.info(this.#list, "the known global agents have changed");
      file.write(JSON.stringify(this.#list));
    });
    if (saved === undefined && !this.isStandalone) file.write(JSON.stringify(this.#list));

    if (this.#isConfiguredStandalone) this.#startStandaloneChecks(agent);
    agent.onStop(async () => {
      this.#stopped.abort();
      await file.settled();
    });
    this.#startRounds(agent);
  }

  /**
   * Even a standalone region accepts routers that are added later. Without `global.apis` or `global.standalone`,
   * however, a region may be a plain replicated database, which must not join a fleet.
   */
  get #acceptsRouters(): boolean {
    return this.#isConfiguredStandalone || this.#list.configured.length > 0;
  }

  #startRounds(agent: Agent): void {
    const runRoundIfDue = async (): Promise<void> => {
      if (!this.isStandalone && systemNow().monotonicMs >= this.#nextRoundMs) await this.#runRound(agent);
    };
    void runRoundIfDue().then(() => {
      if (this.#stopped.signal.aborted) return;
      const stopRounds = everySecondsWithoutOverlap(PAUSE_MIN_SECONDS, runRoundIfDue);
      this.#stopped.signal.addEventListener("abort", stopRounds);
    });
  }

  /** Asks every known router which routers are running. If none responds, it asks a random peer instead. */
  async #runRound(agent: Agent): Promise<void> {
    const answers = await askRoutersForMembers([...this.#list.configured, ...this.#list.learned]);
    this.#setList(afterAnswers(this.#list, answers));
    const peers = agent.members().filter(({ state }) => isUpFor("work", state));
    if (answers.size > 0) {
      // The pause is random, so that a region's workers do not all ask at once, and some worker always has a recent
      // list. The average pause is half of `longestPauseMs`, hence the factor 2.
      const longestPauseMs = Math.min(PAUSE_MAX_MS, peers.length * PAUSE_PER_MEMBER_MS * 2);
      this.#nextRoundMs = systemNow().monotonicMs + this.#rng.float() * longestPauseMs;
      return;
    }
    const peer = this.#rng.pick(peers);
    if (peer !== undefined) await this.#learnFrom(peer.meta.api);
  }

  /** Adds the routers that a peer knows. Returns whether the peer has responded. */
  async #learnFrom(peerApi: string): Promise<boolean> {
    const response = await askPeerForRouters(peerApi);
    if (response !== undefined) this.#setList(withRouters(this.#list, response.global));
    return response !== undefined;
  }

  /** Brings the next round forward. Call it when a request to a router has failed. */
  noteFailure(): void {
    this.#nextRoundMs = AS_SOON_AS_POSSIBLE;
  }

  /** Handles a router that announces itself. The announced URLs are added only while no known router is responding. */
  onIntroduced(apis: readonly string[]): void {
    const { configured, learned, silent } = this.#list;
    this.#nextRoundMs = AS_SOON_AS_POSSIBLE;
    const reachesNoRouter = [...configured, ...learned].every((api) => silent.includes(api));
    if (this.#acceptsRouters && reachesNoRouter) this.#setList(withRouters(this.#list, apis));
  }

  #setList(list: RouterList): void {
    if (this.#stopped.signal.aborted || isDeepStrictEqual(list, this.#list)) return;
    this.#list = list;
    if (!this.isStandalone) this.#setWholeFleet(false);
    for (const listener of this.#listeners) listener();
  }

  /** Keeps asking the peers whether the fleet really has no routers, and logs one warning if a router turns up. */
  #startStandaloneChecks(agent: Agent): void {
    let hasWarned = false;
    const warn = (): void => {
      if (this.isStandalone || hasWarned) return;
      hasWarned = true;
      agent.log.warn(
        { routers: this.urlsInOrderFor("") },
        "global.standalone no longer applies, because the fleet has routers. Install a new join bundle, or replace that key with global.apis. If the routers are gone for good, stop all workers and delete their routers.json",
      );
    };
    warn();
    this.onChanged(warn);
    startStandaloneChecks({
      agent,
      isStandalone: () => this.isStandalone && !this.#stopped.signal.aborted,
      learnFrom: async (api) => this.#learnFrom(api),
      onResult: (isConfirmed) => this.#setWholeFleet(isConfirmed && this.isStandalone),
    });
  }

  #setWholeFleet(isWholeFleet: boolean): void {
    if (this.#stopped.signal.aborted || isWholeFleet === this.#isWholeFleet) return;
    this.#isWholeFleet = isWholeFleet;
    for (const listener of this.#wholeFleetListeners) listener();
  }
}
