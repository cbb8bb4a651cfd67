/** Saves the lives of containers, so that a failure outlasts the registrar's restart. */
import { messageOf } from "@patina/base";
import { StateFile, type StateLocation } from "../state-file.ts";
import { type Container, msOf } from "./container.ts";
import { withOwnSettings } from "./labels.ts";
import { type Life, newLife } from "./lives.ts";

interface Entry extends Pick<Life, "served" | "steadyRestarts" | "network"> {
  /** Stored by 0.6.0: the `StartedAt` of a run whose end is no failure. */
  readonly excusedRun?: string | undefined;
  /** Stored by 0.6.0: when the container stopped without a failure, unless it has served again since. */
  readonly idleSince?: string | undefined;
  /** Stored by 0.6.0 without this field and the next. */
  readonly life?: Omit<Life, "served" | "steadyRestarts" | "network">;
  readonly boot?: string | undefined;
}

export class SavedLives {
  readonly #file: StateFile<[id: string, Entry][]>;
  /** The operating system's boot id. */
  readonly #boot: string | undefined;
  #readProblems: string[] = [];
  #writeProblems: string[] = [];

  constructor(state: StateLocation, boot: string | undefined) {
    this.#file = new StateFile(state, "containers");
    this.#boot = boot;
  }

  read(nowMs: number): Life[] {
    try {
      const entries = this.#file.read()?.filter(([, { served }]) => Array.isArray(served)) ?? [];
      return entries.map(([id, entry]) => lifeOf(id, entry, this.#boot, nowMs));
    } catch (thrown) {
      this.#readProblems = [`earlier crashes of containers are forgotten: ${messageOf(thrown)}`];
      return [];
    }
  }

  write(lives: readonly Life[]): void {
    try {
      this.#file.write(lives.map((life) => [life.container.Id, entryOf(life, this.#boot)]));
      this.#writeProblems = [];
    } catch (thrown) {
      // The message may name a temporary file, and would then be logged again in each pass.
      const cause = (thrown as NodeJS.ErrnoException).code ?? messageOf(thrown);
      this.#writeProblems = [
        `cannot write ${this.#file.path} (${cause}), so a restart of the registrar forgets crashed containers: pass a writable directory with --state`,
      ];
    }
  }

  /** A broken state file is only reported, because containers can be registered without it. */
  takeProblems(): string[] {
    return [...this.#readProblems.splice(0), ...this.#writeProblems];
  }
}

function entryOf(whole: Life, boot: string | undefined): Entry {
  const { served, steadyRestarts, network, ...life } = whole;
  return { served, steadyRestarts, network, boot, life: { ...life, container: trimmed(life.container) } };
}

/** An inspection has many more fields than its type, and some of them change with every health check. */
function trimmed({ Id, Name = "", RestartCount = 0, State, Config, HostConfig }: Container): Container {
  const container = { Id, Name, RestartCount, State: { ...State, Health: null }, Config: withOwnSettings(Config) };
  if (HostConfig === undefined) return container;
  const { AutoRemove = false, NetworkMode = "", PortBindings = null, PublishAllPorts = false } = HostConfig;
  const RestartPolicy = HostConfig.RestartPolicy ?? {};
  return { ...container, HostConfig: { AutoRemove, NetworkMode, PortBindings, PublishAllPorts, RestartPolicy } };
}

function lifeOf(id: string, entry: Entry, boot: string | undefined, nowMs: number): Life {
  const { served, steadyRestarts, network, life = lifeOfRelease(id, entry, nowMs) } = entry;
  const isCutShort = entry.boot !== undefined && entry.boot !== boot && life.removedAtMs === undefined;
  const hasRebooted = life.run.hasRebooted === true || (isCutShort && life.container.State.Status === "running");
  return { ...life, served, steadyRestarts, network, run: { ...life.run, events: [...life.run.events], hasRebooted } };
}

function lifeOfRelease(id: string, { excusedRun, idleSince }: Entry, nowMs: number): Life {
  const life = newLife(id, nowMs);
  const known = { ...life, service: { fromMs: nowMs }, freeSinceMs: msOf(idleSince) || undefined };
  if (excusedRun === undefined) return known;
  const container = { ...life.container, State: { Status: "exited", StartedAt: excusedRun } };
  return { ...known, container, run: { events: [], isReplaced: true } };
}
