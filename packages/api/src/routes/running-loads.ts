/**
 * Handles the requests that stream rows into a table, one JSON object per line. Such a request is a _load_, and
 * `BulkLoad` writes it in many small transactions. This file limits how many loads run at an agent, and builds each
 * load's response. For example, if line 250 is invalid, the error has `committed_lines: 249`, so that the client knows
 * where to continue.
 */
import { AppError, asAppError } from "@patina/base";
import type { Context } from "hono";
import pLimit from "p-limit";
import { admittedRequestOf } from "../access/middleware.ts";
import type { BulkLimits } from "../bodies/bulk-limits.ts";
import { BulkLoad, type OnError } from "../bodies/bulk-load.ts";
import { conditionOf, assertNoEtagCondition } from "../bodies/condition.ts";
import type { AgentPort } from "../ports.ts";
import { problemResponse } from "../problem.ts";
import { bodyChunks } from "./body-chunks.ts";
import { parseOnError, type RowAction, rowOptions, type Written } from "./write-options.ts";

type RowWriter = Pick<AgentPort, "write" | "origin">;

/** The loads in progress at this agent. */
export class RunningLoads {
  readonly #agent: RowWriter;
  readonly #limits: BulkLimits;
  /** Makes the loads take turns, so that only one of them is writing at a time. */
  readonly #writeQueue = pLimit(1);
  /** One entry for each running load: the key that identifies its caller. */
  readonly #runningCallers: string[] = [];

  constructor(agent: RowWriter, limits: BulkLimits) {
    this.#agent = agent;
    this.#limits = limits;
  }

  async run(c: Context, action: RowAction): Promise<Written | Response> {
    const limits = this.#limits;
    const condition = conditionOf(c);
    assertNoEtagCondition(condition); // An ETag belongs to one row, so it cannot be a condition for a whole load.
    const onError = parseOnError(c);
    // `share` is the id of the caller's credential, or else its address.
    const { share: callerKey } = admittedRequestOf(c);
    // A caller's first load may exceed the limit, so that one caller's loads cannot lock out all other callers.
    const callerHasLoad = this.#runningCallers.includes(callerKey);
    const loadsMax = callerHasLoad ? limits.loadsMax : 2 * limits.loadsMax;
    if (this.#runningCallers.length >= loadsMax) {
      throw new AppError("too-many", `${this.#runningCallers.length} loads are under way on this agent`, {
        hint: "Wait for one of them, or ask another agent.",
      });
    }
    const { apps } = admittedRequestOf(c).caller; // A credential may be limited to the rows of certain apps.
    const load = new BulkLoad({
      table: c.req.param("table") ?? "",
      row: rowOptions(c, action, condition),
      write: (write) => this.#agent.write(write.kind === "rows" ? { ...write, apps } : write, admittedRequestOf(c)),
      writeQueue: this.#writeQueue,
      limits,
      onError,
    });
    const summary = (): Written => ({ ...progressFields(load, onError), actor_id: this.#agent.origin });
    this.#runningCallers.push(callerKey);
    try {
      await load.run(bodyChunks(c, limits.idleMs));
      return summary();
    } catch (thrown) {
      const error = asAppError(thrown);
      const line = error.details["line"];
      const messageWithLine = line === undefined ? error.message : `line ${String(line)}: ${error.message}`;
      // Earlier transactions of the load stay committed, so the error also reports how far the load got.
      return problemResponse(error, { detail: messageWithLine, ...summary() });
    } finally {
      this.#runningCallers.splice(this.#runningCallers.indexOf(callerKey), 1);
    }
  }
}

function progressFields({ progress, rejected }: BulkLoad, onError: OnError): Omit<Written, "actor_id"> {
  const committed = {
    committed_lines: progress.committedLines,
    rows_read: progress.rowsRead,
    rows_changed: progress.rowsChanged,
    versions: progress.versions, // How many transactions changed rows.
    version: progress.lastVersion, // The sequence number of the last such transaction.
  };
  if (onError === "stop") return committed;
  // The list of rejected lines has a size limit, and `left_out` counts those that did not fit.
  const { count, lines } = rejected;
  return { ...committed, rows_rejected: count, rejected: lines, left_out: count - lines.length };
}
