/** The ways in which the comparison reaches Patina: through the libraries, or through a listener of a whole agent. */
import { text } from "node:stream/consumers";
import { asAppError, must, type Statement, type Write, type WriteOutcome } from "@patina/base";
import { ReplicatedDatabase, TrialRunner } from "@patina/database";
import { defaultLiveQueriesConfig, LiveQueriesHost, ReaderPool } from "@patina/queries";
import { systemNow } from "@patina/system";
import type { WholeAgent } from "../whole-agent.ts";
import type { Setting } from "./generator.ts";
import type { Dialect, Request } from "./request.ts";

/** A method that Patina refuses rejects with the error's message and hint. */
export interface Subject extends Setting {
  readonly database: ReplicatedDatabase;
  /** Whether a result tells 2.0 from 2, as on Corrosion's port. */
  readonly showsReals: boolean;
  /** Commits a write without any SQL. */
  write(write: Write): Promise<WriteOutcome>;
  /** Returns the counts of rows. */
  transact(requests: readonly Request[]): Promise<readonly number[]>;
  /** Returns the lines of the result. */
  query(request: Request): Promise<string>;
  /** Returns the lines of a live query, which end when `signal` aborts. */
  follow(request: Request, signal: AbortSignal): Promise<AsyncIterable<string>>;
}

/** The libraries behind Patina's own API, without JSON or sockets. */
export class Libraries implements Subject {
  readonly dialect = "api";
  readonly worker = "iad-1";
  readonly showsReals = false;
  readonly database: ReplicatedDatabase;
  readonly #trials: TrialRunner;
  readonly #readers: ReaderPool;
  readonly #live: LiveQueriesHost;

  constructor(path: string, schemaSql: string) {
    const identity = { cluster: { name: "iad", generation: 1 }, node: "1".repeat(32), newDbId: () => "d".repeat(16) };
    this.database = new ReplicatedDatabase({ path, schemaSql, worker: this.worker, ...identity });
    this.#trials = new TrialRunner(path);
    this.#readers = new ReaderPool(path);
    this.#live = new LiveQueriesHost(path, { config: { ...defaultLiveQueriesConfig, runGapMs: 0, awakeMs: 0 } });
  }

  async write(write: Write): Promise<WriteOutcome> {
    const outcome = must(this.database.commit([write], systemNow().wallMs)[0], "an outcome");
    if (outcome.ok) this.#live.onChanged(outcome.rows);
    return outcome;
  }

  /** Chooses between the two paths as `UserWrites` does, but makes the trial run in this process. */
  async transact(requests: readonly Request[]): Promise<readonly number[]> {
    const statements = requests.map(({ sql, params }): Statement => ({ sql, params, typed: true }));
    if (this.database.canRunOnMainThread(statements)) {
      const outcome = await this.write({ kind: "statements", statements, isLate: () => false });
      if (outcome.ok) return outcome.rowsAffected;
      if (outcome.error.code !== "sql-deadline") throw outcome.error;
    }
    const trial = this.#trials.run(statements);
    const outcome = await this.write({ kind: "statements", statements: trial.statements });
    if (!outcome.ok) throw outcome.error;
    return trial.rowsAffected;
  }

  async query({ sql, params }: Request): Promise<string> {
    const { columns, batches } = await this.#readers.query(sql, params);
    return `${JSON.stringify({ columns })}\n${await text(batches)}`;
  }

  async follow({ sql, params }: Request, signal: AbortSignal): Promise<AsyncIterable<string>> {
    const { lines } = await this.#live.open(sql, params, { from: undefined, skipRows: false });
    signal.addEventListener("abort", () => void lines.return());
    return lines;
  }

  async close(): Promise<void> {
    await Promise.all([this.#readers.close(), this.#live.close()]);
    this.database.close();
  }
}

/** The listener of `agent` at `url`. Patina's API and Corrosion's have the same routes and bodies. */
export function listenerOf({ daemon }: WholeAgent, dialect: Dialect, url: string): Subject {
  const bodyOf = ({ sql, json }: Request): string => `[${JSON.stringify(sql)},${json}]`;
  const post = async (route: string, body: string, signal: AbortSignal | null = null): Promise<Response> => {
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${url}/v1/${route}`, { method: "POST", headers, body, signal });
    if (response.ok) return response;
    const answer = await response.text();
    if (!answer.startsWith("{")) throw new Error(answer);
    const { detail, error, results, hint = "" } = JSON.parse(answer) as Failure;
    throw new Error(`${detail ?? error ?? results?.[0]?.error} ${hint}`);
  };
  return {
    dialect,
    worker: daemon.nodeId,
    database: daemon.database,
    showsReals: dialect === "corrosion",
    write: async (write) => daemon.write(write),
    transact: async (requests) => {
      const response = await post("transactions", `[${requests.map(bodyOf).join()}]`);
      const { results } = (await response.json()) as { results: { rows_affected: number }[] };
      return results.map((result) => result.rows_affected);
    },
    query: async (request) => (await post("queries", bodyOf(request))).text(),
    follow: async (request, signal) => {
      const { body } = await post("subscriptions", bodyOf(request), signal);
      return must(body, "a stream").pipeThrough(new TextDecoderStream());
    },
  };
}

/** The error documents of both listeners. */
interface Failure {
  readonly detail?: string;
  readonly hint?: string;
  readonly error?: string;
  readonly results?: readonly { readonly error: string }[];
}

export function errorText(thrown: unknown): string {
  const { message, hint = "" } = asAppError(thrown);
  return `${message} ${hint}`;
}
