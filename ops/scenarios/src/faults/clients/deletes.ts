/** Deletes rows, and writes some of them again. A deleted row must stay away, and a row that was written again must be there. */
import type { Rng } from "@patina/base";
import { type History, isKept, type Write } from "../history.ts";
import type { Region } from "../agents.ts";
import type { Client, Rows } from "./client.ts";
import { deleteRow, putRow, readRow } from "./objects.ts";

const NEW = 0.4;
const WRITTEN_AGAIN = 1 / 3;

interface Step {
  readonly write: Write;
  readonly isDeletion: boolean;
}

interface Life {
  readonly id: string;
  /** Each step was sent after the agent had shown the result of the step before. */
  readonly steps: Step[];
}

export class DeleteClient implements Client {
  readonly name = "deletes";
  readonly perSecond = 10;
  readonly #region: Region;
  readonly #history: History;
  readonly #rng: Rng;
  readonly #lives: Life[] = [];
  /** Rows whose next step may be sent. */
  #idle: Life[] = [];

  constructor(region: Region, history: History, rng: Rng) {
    this.#region = region;
    this.#history = history;
    this.#rng = rng;
  }

  async step(): Promise<void> {
    const life = this.#rng.chance(NEW) ? undefined : this.#rng.pick(this.#idle);
    if (life === undefined) return this.#begin();
    this.#idle = this.#idle.filter((it) => it !== life);
    const last = life.steps.at(-1);
    if (last === undefined) return;
    if (last.isDeletion) await this.#writeAgain(life, last.write);
    else await this.#delete(life, last.write);
  }

  check(rows: Rows): string[] {
    return this.#lives.flatMap(({ id, steps }) => {
      const last = steps.findLastIndex(({ write }) => isKept(write));
      const possible = steps.slice(Math.max(0, last)).filter(({ write }) => write.outcome !== "refused");
      const texts = new Set(possible.map(({ write, isDeletion }) => (isDeletion ? "" : write.id)));
      if (last === -1) texts.add("");
      const text = rows.get(id)?.role ?? "";
      if (texts.has(text)) return [];
      const past = steps.map(
        ({ write, isDeletion }) =>
          `${isDeletion ? "deleted" : "written"} at ${write.agent.name} by ${write.id} (${write.outcome})`,
      );
      return [`${id} ${text === "" ? "is gone" : `has ${text}`}: ${past.join(", ")}`];
    });
  }

  async #begin(): Promise<void> {
    const life: Life = { id: `deleted-${this.#lives.length + 1}`, steps: [] };
    this.#lives.push(life);
    await this.#put(life, this.#region.random(this.#rng));
  }

  /** Deletes the row at an agent that has received it. An agent without the row could not delete it. */
  async #delete(life: Life, before: Write): Promise<void> {
    const agent = this.#region.random(this.#rng);
    const found = await readRow(agent, life.id).catch(() => undefined);
    if (found?.row.role !== before.id) return void this.#idle.push(life);
    const write = await this.#history.send(agent, async () => deleteRow(agent, life.id));
    this.#goOn(life, { write, isDeletion: true });
  }

  /** Only the agent that has deleted the row is known to have the deletion, unless it has lost its disk since. */
  async #writeAgain(life: Life, { agent, disk }: Write): Promise<void> {
    if (this.#rng.chance(WRITTEN_AGAIN) && agent.disksLost === disk) await this.#put(life, agent);
  }

  async #put(life: Life, agent: Write["agent"]): Promise<void> {
    const write = await this.#history.send(agent, async (id) => {
      return putRow(agent, { id: life.id, app: "deleted", worker: "", role: id, address: "" });
    });
    this.#goOn(life, { write, isDeletion: false });
  }

  #goOn(life: Life, step: Step): void {
    life.steps.push(step);
    if (step.write.outcome === "acknowledged") this.#idle.push(life);
  }
}
