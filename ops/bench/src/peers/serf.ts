/**
 * serf for comparison: its failure detector is based on the same papers as Patina's. It runs with its settings for local
 * networks.
 */
import type { ChildProcess } from "node:child_process";
import { join } from "node:path";
import { must } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import { within } from "../pacing.ts";
import { kill, Servers } from "./servers.ts";

export const SERF = "serf";
const MEETS_WITHIN_MS = 60_000;
const DIES_WITHIN_MS = 60_000;

export class SerfCluster {
  readonly #servers = new Servers();
  readonly #agents: { readonly name: string; readonly process: ChildProcess; said: string }[] = [];

  /** Resolves once every member has seen all others join. On failure, stops everything and throws. */
  static async start(dir: string, size: number): Promise<SerfCluster> {
    const cluster = new SerfCluster();
    try {
      let join: string[] = [];
      for (let i = 0; i < size; i++) join = await cluster.#add(dir, `serf-${i}`, join);
      await cluster.#until(MEETS_WITHIN_MS, "all joined", () => {
        return cluster.#agents.every(({ said }) =>
          cluster.#agents.every(({ name }) => said.includes(`EventMemberJoin: ${name} `)),
        );
      });
      return cluster;
    } catch (thrown) {
      await cluster.stop();
      throw thrown;
    }
  }

  /** Kills a member with SIGKILL. Returns how long it took until all others reported its failure, in ms. */
  async msToDetect(): Promise<number> {
    const victim = must(this.#agents.pop(), "a member");
    const killedMs = performance.now();
    await kill(victim.process);
    await this.#until(DIES_WITHIN_MS, "a death", () => {
      return this.#agents.every(({ said }) => said.includes(`EventMemberFailed: ${victim.name} `));
    });
    return performance.now() - killedMs;
  }

  async stop(): Promise<void> {
    await this.#servers.stop();
  }

  async #add(dir: string, name: string, join_: string[]): Promise<string[]> {
    const [bind, rpc] = [`127.0.0.1:${await freePorts()}`, `127.0.0.1:${await freePorts()}`];
    const options = ["agent", "-node", name, "-bind", bind, "-rpc-addr", rpc, "-profile", "lan", "-log-level", "info"];
    const process = this.#servers.spawn(
      SERF,
      [...options, ...join_.flatMap((at) => ["-retry-join", at])],
      join(dir, name),
    );
    const agent = { name, process, said: "" };
    process.stdout?.on("data", (piece: Buffer) => {
      agent.said += piece.toString();
      this.#look();
    });
    this.#agents.push(agent);
    return join_.length === 0 ? [bind] : join_;
  }

  #look: () => void = () => undefined;

  async #until(limitMs: number, what: string, isMet: () => boolean): Promise<void> {
    const so = new Promise<void>((resolve) => {
      this.#look = () => {
        if (isMet()) resolve();
      };
      this.#look();
    });
    await within(limitMs, so, `serf: ${what}`);
  }
}
