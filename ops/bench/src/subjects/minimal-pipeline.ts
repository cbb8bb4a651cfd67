/**
 * The fastest way from a write to a subscriber at another node that Node and SQLite allow: an HTTP request, a write to disk, a
 * secured stream, a write to the other database, and a message to the subscriber. Two processes do nothing else.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { NodeId } from "@patina/base";
import { newNodeId } from "@patina/system";
import { MachinePuts, PUT_ROWS } from "../machine-puts.ts";
import { Arrivals } from "../meters/arrivals.ts";
import { subscribe } from "../meters/subscription.ts";
import { newCredentials } from "../peers/new-credentials.ts";

const CHILD = fileURLToPath(new URL("./minimal-pipeline.child.ts", import.meta.url));

export interface PipelineOrder {
  readonly path: string;
  readonly credentials: Awaited<ReturnType<typeof newCredentials>>;
  readonly node: NodeId;
  /** The port at which the far end accepts streams. Undefined for the far end itself. */
  readonly far?: number;
}

/** The ports of one end. */
export interface PipelineEnd {
  readonly http: number;
  readonly stream: number;
}

export class MinimalPipeline {
  readonly #ends: ChildProcess[] = [];
  readonly #arrivals = new Arrivals();
  readonly #ended = new AbortController();
  readonly #padding: string;
  #puts: MachinePuts | undefined;

  private constructor(valueBytes: number) {
    this.#padding = "x".repeat(valueBytes);
  }

  /** On failure, stops everything and throws. */
  static async start(dir: string, valueBytes: number): Promise<MinimalPipeline> {
    const pipeline = new MinimalPipeline(valueBytes);
    try {
      const node = newNodeId();
      const credentials = await newCredentials(node);
      const far = await pipeline.#startEnd({ path: join(dir, "bare-far.db"), credentials, node });
      const near = await pipeline.#startEnd({ path: join(dir, "bare-near.db"), credentials, node, far: far.stream });
      await subscribe(`http://127.0.0.1:${far.http}`, pipeline.#arrivals, pipeline.#ended.signal);
      pipeline.#puts = new MachinePuts(`http://127.0.0.1:${near.http}`);
      return pipeline;
    } catch (thrown) {
      await pipeline.stop();
      throw thrown;
    }
  }

  /** Resolves with the time at which the subscriber at the far end received the row. */
  async deliver(n: number): Promise<number> {
    const seen = this.#arrivals.of(n);
    await this.#puts?.put({ id: `machine-${n % PUT_ROWS}`, app: "bench", address: this.#padding, updated_ms: n });
    return seen;
  }

  async stop(): Promise<void> {
    this.#ended.abort();
    this.#puts?.close();
    await Promise.all(
      this.#ends.map(async (end) => {
        if (!end.connected) return;
        const exit = once(end, "exit");
        end.disconnect();
        await exit;
      }),
    );
  }

  async #startEnd(order: PipelineOrder): Promise<PipelineEnd> {
    const end = fork(CHILD, [JSON.stringify(order)]);
    this.#ends.push(end);
    const failed = once(end, "exit").then(([code]): never => {
      throw new Error(`an end of the bare way stopped with ${code as number}`);
    });
    failed.catch(() => undefined); // Nothing waits for this promise after the start.
    const [ports] = (await Promise.race([once(end, "message"), failed])) as [PipelineEnd];
    return ports;
  }
}
