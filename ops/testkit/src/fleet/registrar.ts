/** A worker's `patina register`, run as `infra/systemd/patina-register@.service` runs it. */
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { stringify } from "smol-toml";
import { type CommandLine, patinaCommand } from "../processes/programs.ts";
import { Service } from "../processes/service.ts";
import { until } from "../until.ts";
import type { Host } from "./host.ts";

export class Registrar extends Service {
  readonly #host: Host;
  readonly #stateDir: string;
  #launchedAtLogLength = 0;

  constructor(host: Host) {
    const stateDir = join(host.disk, "patina-register");
    super({
      name: `the registrar of ${host.name}`,
      command: commandOn(host),
      within: host.within,
      log: join(host.dir, "registrar.log"),
      env: { ...host.env, STATE_DIRECTORY: stateDir },
    });
    this.#host = host;
    this.#stateDir = stateDir;
  }

  /** Each start uses the host's current release and flags. */
  override launch(): void {
    if (!this.isRunning) this.#launchedAtLogLength = this.log().length;
    this.command = commandOn(this.#host);
    mkdirSync(this.#stateDir, { recursive: true });
    super.launch();
  }

  /** Waits until the registrar has reached its agent. */
  async ready(): Promise<void> {
    await until(
      () => `${this.name} has reached its agent: ${this.lastWords()}`,
      () => this.log().includes("registering for ", this.#launchedAtLogLength),
    );
  }

  /** Writes or replaces the service file `NAME.toml`, and does not wait for the registrar to read it. */
  add(name: string, definition: Readonly<Record<string, unknown>> = { port: 80 }): void {
    const draft = join(this.#host.etc, "service.new"); // The registrar must not see a half-written file.
    writeFileSync(draft, stringify({ name, ...definition }));
    renameSync(draft, this.#fileOf(name));
  }

  remove(name: string): void {
    rmSync(this.#fileOf(name));
  }

  #fileOf(name: string): string {
    return join(this.#host.etc, "services", `${name}.toml`);
  }
}

function commandOn({ etc, cluster, release, socket }: Host): CommandLine {
  const file = join(etc, `${cluster}.register.env`);
  const flags = must(/^REGISTER_FLAGS="(.*)"$/m.exec(readFileSync(file, "utf8"))?.[1], `the flags in ${file}`);
  return patinaCommand(release, "register", "--agent", `unix:${socket}`, ...flags.split(" "));
}
