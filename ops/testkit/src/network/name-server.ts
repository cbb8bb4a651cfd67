/** The process that the hosts' /etc/resolv.conf names. While it is stopped, lookups fail at once. While it is frozen, they time out. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Service } from "../processes/service.ts";
import { until } from "../until.ts";
import type { Hub } from "./hub.ts";

const PROGRAM = fileURLToPath(new URL("./name-server.child.ts", import.meta.url));

export class NameServer extends Service {
  constructor({ address, within }: Hub, dir: string) {
    const log = join(dir, "name-server.log");
    super({ name: "name-server", command: [process.execPath, PROGRAM, address], within, log });
  }

  /** Starts it unless it runs, and waits until it answers. */
  async start(): Promise<void> {
    if (this.isRunning) return;
    const from = this.log().length;
    this.launch();
    await until(
      () => `the name server listens: ${this.lastWords()}`,
      () => this.log().includes("listening", from),
    );
  }
}
