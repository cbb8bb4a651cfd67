/** Shows a simulated engine to the registrar's model, as the source for `--docker` does with a real one. */
import { assert } from "@patina/base";
import { ContainerModel } from "../containers/container-model.ts";
import { SavedLives } from "../containers/saved-lives.ts";
import { servicesOf } from "../containers/services.ts";
import type { DiscoveredService } from "../listing.ts";
import type { RunOptions, SimulatedEngine } from "./simulated-engine.ts";

export const SETTINGS = { host: "w", isInternal: false, network: undefined, composeNames: undefined };

export class WatchedEngine {
  model = new ContainerModel(SETTINGS);
  readonly #engine: SimulatedEngine;
  readonly #state: { readonly dir: string; readonly worker: string };
  #boot = "first";

  /** The registrar saves its state in `dir`. */
  constructor(engine: SimulatedEngine, dir: string) {
    this.#engine = engine;
    this.#state = { dir, worker: "w" };
  }

  restartRegistrar(boot = this.#boot): void {
    new SavedLives(this.#state, this.#boot).write(this.model.livesOfServers());
    this.#boot = boot;
    this.model = new ContainerModel(SETTINGS, new SavedLives(this.#state, boot).read(this.#engine.nowMs));
  }

  /** Lets `seconds` pass, and returns the state of each row as a newly started registrar sees it. */
  readonly rows = (seconds = 0): string[] => {
    this.#engine.nowMs += seconds * 1000;
    this.restartRegistrar();
    return this.list().map(({ failure, stateCause = "healthy", isUnreachable }) => {
      if (failure === undefined) return stateCause;
      assert(isUnreachable === false, "a machine without an address would not count as failing");
      return `FAILING ${[failure.cause, failure.output].filter(Boolean).join(": ")}`;
    });
  };

  /** Starts a container, and lets it serve steadily. */
  readonly serve = (name: string, options?: RunOptions): void => {
    this.#engine.run(name, options);
    this.rows();
    this.rows(11);
  };

  readonly crashAfter = (seconds: number, name: string, options?: RunOptions): string[] => {
    this.#engine.run(name, options);
    this.rows();
    this.#engine.nowMs += seconds * 1000;
    this.#engine.exit(name, 1);
    return this.rows();
  };

  /** Delivers the waiting events, and lists the services. Each running container passes its checks. */
  list(): readonly DiscoveredService[] {
    const { events, containers, isPodman, nowMs } = this.#engine;
    for (const event of events.splice(0)) this.model.noteEvent(event);
    const inspections = [...containers.values()];
    const existingIds = new Set(inspections.map(({ Id }) => Id));
    const { services } = servicesOf(this.model.judge({ inspections, existingIds, isPodman }, nowMs), SETTINGS);
    const healthy = services.filter(({ state, port }) => state === "started" && port);
    this.model.noteChecks(({ Id }) => healthy.flatMap(({ id, app }) => (id === Id ? [app] : [])), nowMs);
    return services;
  }
}
