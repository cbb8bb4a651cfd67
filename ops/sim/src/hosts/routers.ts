/** The routers as a region's witnesses. What they conclude is production code; who publishes, and the requests themselves, are modelled. */
import { OtherAgents } from "@patina/publisher";
import { type Roll, RollCall, Rolls } from "@patina/endpoints";
import { Publishers } from "@patina/placement";
import type { RouterReports } from "@patina/regional/hosts";
import { SIM_CLUSTER } from "../cluster.ts";
import type { HostProcess } from "./host-process.ts";

export interface Running {
  readonly address: string;
  readonly side: number;
  readonly process: HostProcess;
}

export class SimRouter {
  /** The sides of a cut that it reaches. */
  sides: readonly number[] | "all" = [0];
  readonly rollCall = new RollCall(0);
  readonly publishers = new Publishers();
  publisher: string | undefined;

  reaches(side: number): boolean {
    return this.sides === "all" || this.sides.includes(side);
  }
}

export class SimRouters {
  readonly all: readonly SimRouter[];
  areLinked = true;

  constructor(count: number) {
    this.all = Array.from({ length: count }, () => new SimRouter());
  }

  reaching(side: number): SimRouter[] {
    return this.all.filter((router) => router.reaches(side));
  }

  /** The first agent of each side publishes. A minority stands in only while nobody else does. */
  beat(running: readonly Running[], nowMs: number): void {
    const firsts = running.filter((it) => running.find(({ side }) => side === it.side) === it);
    for (const router of this.all) {
      const heard = firsts.filter(({ side }) =>
        this.areLinked ? this.reaching(side).length > 0 : router.reaches(side),
      );
      const byRight = heard.filter(({ process }) => !process.isMinority);
      for (const { address } of byRight.length > 0 ? byRight : heard.slice(0, 1)) {
        router.publisher = address;
        router.publishers.recordHeartbeat(SIM_CLUSTER.name, address, nowMs, this.areLinked || this.all.length === 1);
      }
    }
  }
}

/** One agent's questions to the routers. */
export class SimWitness implements RouterReports {
  readonly #nowMs: () => number;
  readonly #others = new OtherAgents(false);
  readonly #rolls = new Rolls();
  #isWanted = false;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  isUndivided(): boolean {
    this.#isWanted = true;
    return this.#others.isUndivided(this.#nowMs());
  }

  recentlySeenAgents(): Roll | undefined {
    this.#isWanted = true;
    return this.#rolls.at(this.#nowMs());
  }

  ask(routers: readonly SimRouter[], { address, process }: Running): void {
    const [nowMs, [first]] = [this.#nowMs(), routers];
    if (!this.#isWanted || first === undefined) return;
    this.#isWanted = false;
    for (const [at, { rollCall }] of routers.entries())
      this.#rolls.note(String(at), rollCall.answer(SIM_CLUSTER.name, process.nodeId, nowMs), nowMs);
    const live = process.members().flatMap(({ state, meta }) => (state === "alive" ? meta.api : []));
    const region = { apis: [first.publisher ?? ""], ageMs: 0, ...first.publishers.of(SIM_CLUSTER.name) };
    this.#others.update(region, { apis: new Set([address, ...live]), hasPast: true }, nowMs);
  }
}
