/**
 * NATS JetStream's key-value buckets for comparison: three servers with three replicas on disk. Writes go to one server, and
 * another one is watched. The servers agree on every write, but leave syncing to the operating system.
 */
import { join } from "node:path";
import { must } from "@patina/base";
import { type KV, Kvm } from "@nats-io/kv";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { freePorts } from "@patina/security/testing";
import { retry, Servers } from "./servers.ts";
import { Arrivals } from "../meters/arrivals.ts";

export const NATS_SERVER = "nats-server";
const SIZE = 3;
const BUCKET = "machines";

export class NatsCluster {
  readonly #servers = new Servers();
  readonly #connections: NatsConnection[] = [];
  readonly #arrivals = new Arrivals();
  readonly #padding: string;
  #bucket: KV | undefined;

  private constructor(valueBytes: number) {
    this.#padding = "x".repeat(valueBytes);
  }

  /** Resolves once the cluster accepts writes. On failure, stops everything and throws. */
  static async start(dir: string, valueBytes: number): Promise<NatsCluster> {
    const cluster = new NatsCluster(valueBytes);
    try {
      await cluster.#start(dir);
      return cluster;
    } catch (thrown) {
      await cluster.stop();
      throw thrown;
    }
  }

  /** Resolves with the time at which the watcher at another server received the write. */
  async deliver(n: number): Promise<number> {
    const seen = this.#arrivals.of(n);
    await this.#bucket?.put(`machine-${n % 1000}`, `${n} ${this.#padding}`);
    return seen;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#connections.splice(0).map((connection) => connection.close()));
    await this.#servers.stop();
  }

  async #start(dir: string): Promise<void> {
    const members = [];
    for (let i = 0; i < SIZE; i++)
      members.push({ port: await freePorts(), route: await freePorts(), name: `nats-${i}` });
    const routes = members.map(({ route }) => `nats://127.0.0.1:${route}`).join(",");
    for (const { port, route, name } of members) {
      const cluster = ["--cluster_name", "bench", "--cluster", `nats://127.0.0.1:${route}`, "--routes", routes];
      const home = join(dir, name);
      this.#servers.spawn(
        NATS_SERVER,
        ["-a", "127.0.0.1", "-p", String(port), "-n", name, ...cluster, "-js", "-sd", home],
        home,
      );
    }
    for (const { port } of members) {
      const server = `127.0.0.1:${port}`;
      this.#connections.push(await retry(() => connect({ servers: server, reconnect: false })));
    }
    const [writer, watcher] = this.#connections.map((connection) => new Kvm(connection));
    this.#bucket = await retry(() => must(writer, "a writer").create(BUCKET, { replicas: SIZE }));
    await this.#watch(await retry(() => must(watcher, "a watcher").open(BUCKET)));
  }

  async #watch(bucket: KV): Promise<void> {
    const entries = await bucket.watch();
    void (async () => {
      for await (const entry of entries) this.#arrivals.onSeen(Number.parseInt(entry.string(), 10));
    })();
  }
}
