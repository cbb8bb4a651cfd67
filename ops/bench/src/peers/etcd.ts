/**
 * etcd for comparison: three servers that agree on every write and sync it to disk. Writes go to one server, and another one is
 * watched.
 */
import { join } from "node:path";
import { must } from "@patina/base";
import { Etcd3, type Watcher } from "etcd3";
import { freePorts } from "@patina/security/testing";
import { retry, Servers } from "./servers.ts";
import { Arrivals } from "../meters/arrivals.ts";

export const ETCD_SERVER = "etcd";
const SIZE = 3;
const PREFIX = "machine-";

export class EtcdCluster {
  readonly #servers = new Servers();
  readonly #clients: Etcd3[] = [];
  readonly #arrivals = new Arrivals();
  readonly #padding: string;
  #watcher: Watcher | undefined;

  private constructor(valueBytes: number) {
    this.#padding = "x".repeat(valueBytes);
  }

  /** Resolves once the cluster accepts writes. On failure, stops everything and throws. */
  static async start(dir: string, valueBytes: number): Promise<EtcdCluster> {
    const cluster = new EtcdCluster(valueBytes);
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
    await this.#put(n);
    return seen;
  }

  async stop(): Promise<void> {
    await this.#watcher?.cancel(); // Without this, the watcher would redial for ever and keep the process alive.
    for (const client of this.#clients.splice(0)) client.close();
    await this.#servers.stop();
  }

  async #start(dir: string): Promise<void> {
    const members = [];
    for (let i = 0; i < SIZE; i++) {
      const [client, peer] = [`http://127.0.0.1:${await freePorts()}`, `http://127.0.0.1:${await freePorts()}`];
      members.push({ name: `etcd-${i}`, client, peer });
    }
    const all = members.map(({ name, peer }) => `${name}=${peer}`).join(",");
    for (const { name, client, peer } of members) {
      const clients = ["--listen-client-urls", client, "--advertise-client-urls", client];
      const peers = ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", all];
      this.#servers.spawn(ETCD_SERVER, ["--name", name, "--data-dir", "data", ...clients, ...peers], join(dir, name));
      this.#clients.push(new Etcd3({ hosts: client, dialTimeout: 1000 }));
    }
    await retry(() => this.#put(0));
    this.#watcher = await must(this.#clients[1], "a second client").watch().prefix(PREFIX).create();
    this.#watcher.on("put", ({ value }) => this.#arrivals.onSeen(Number.parseInt(value.toString(), 10)));
  }

  async #put(n: number): Promise<void> {
    await must(this.#clients[0], "a client")
      .put(`${PREFIX}${n % 1000}`)
      .value(`${n} ${this.#padding}`);
  }
}
