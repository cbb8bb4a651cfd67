/** An agent of a `Cluster`. It stays down after a failure, so that a scenario can look at what is left. */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { must } from "@patina/base";
import type { Role } from "@patina/security";
import { Agent } from "../processes/agent.js";
import { agentCommand } from "../processes/programs.js";

export interface MemberPlace {
  readonly name: string;
  readonly role: Role;
  /** Its index among the `Places`. */
  readonly port: number;
  readonly dir: string;
  readonly api: string;
  /** The command prefix that runs a program where the member runs. */
  readonly within: readonly string[];
  /** The directory of an earlier release to run. */
  readonly release?: string | undefined;
}

export class Member extends Agent {
  readonly port: number;
  readonly dir: string;
  #node: string | undefined;

  constructor({ name, role, port, dir, api, within, release }: MemberPlace) {
    const [program = "", ...args] = [...within, ...agentCommand(role, join(dir, "agent.toml"), release)];
    super({ name, api, command: [program, ...args], log: join(dir, "agent.log"), restarts: false });
    this.port = port;
    this.dir = dir;
  }

  /** The node id, which is known once the agent has been ready. */
  get node(): string {
    return must(this.#node, `the node id of ${this.name}`);
  }

  override async ready(): Promise<void> {
    await super.ready();
    this.#node ??= (await this.digest()).node;
  }

  /** Kills the agent, and deletes everything on its disk, which may be a mount point. */
  async loseDisk(): Promise<void> {
    await this.kill();
    const disk = join(this.dir, "disk");
    for (const name of await readdir(disk)) await rm(join(disk, name), { recursive: true });
  }
}
