/** Restarts hosts in turn behind a load balancer, which sends resolutions, queries and writes to all others. No request is tried twice. */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { expectThat, type Host } from "@patina/testkit";

/** A host gets its next request only after its answer, so a busy computer is not flooded. */
const EVERY_MS = 50;
const ANSWER_WITHIN_MS = 20_000;
const WRITE_EVERY = 3;

export const HELLO = "INSERT INTO machines (id, app, state) VALUES ('m-1', 'hello', 'started')";

type Send = (host: Host, path: string, init: RequestInit) => Promise<Response>;

export class Rolling {
  /** The ids of all acknowledged rows, in the app `rows`. */
  readonly written: string[] = [];
  readonly #hosts: readonly Host[];
  readonly #send: Send;
  #sent = 0;

  /** All hosts must know the row of `HELLO`. */
  constructor(hosts: readonly Host[], send: Send) {
    this.#hosts = hosts;
    this.#send = send;
  }

  /** Fails if any request does. */
  async roll(restart: (host: Host) => Promise<void>): Promise<void> {
    for (const host of this.#hosts) {
      const done = new AbortController();
      const asking = this.#hosts
        .filter((other) => other !== host)
        .map(async (other) => this.#keepAsking(other, done.signal));
      await restart(host).finally(() => done.abort());
      const failures = [...host.failures, ...(await Promise.all(asking)).flat()];
      expectThat(failures.length === 0, `while ${host.name} restarted:\n${[...new Set(failures)].join("\n")}`);
      await this.#ask(host, true);
    }
  }

  async #keepAsking(host: Host, done: AbortSignal): Promise<string[]> {
    const failures: string[] = [];
    for (let count = 0; !done.aborted; count++) {
      const asked = this.#ask(host, count % WRITE_EVERY === 0);
      await Promise.all([
        asked.catch((thrown: unknown) => failures.push(`${host.name}: ${messageOf(thrown)}`)),
        delay(EVERY_MS),
      ]);
    }
    return failures;
  }

  async #ask(host: Host, mayWrite: boolean): Promise<void> {
    if (host.role === "global") return this.#expect(host, "/v1/apps/hello/placement", "m-1");
    if (!mayWrite) return this.#expect(host, "/v1/queries", "m-1", "SELECT id FROM machines WHERE app = 'hello'");
    const id = `w-${this.#sent++}`;
    await this.#expect(host, "/v1/transactions", "version", [
      `INSERT INTO machines (id, app) VALUES ('${id}', 'rows')`,
    ]);
    this.written.push(id);
  }

  async #expect(host: Host, path: string, part: string, body?: unknown): Promise<void> {
    const post = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
    const response = await this.#send(host, path, { ...post, signal: AbortSignal.timeout(ANSWER_WITHIN_MS) });
    const text = await response.text();
    if (!response.ok || !text.includes(part)) throw new Error(`${path}: ${response.status} ${text}`);
  }
}
