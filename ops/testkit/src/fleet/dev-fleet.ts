/** The fleet of `npm start`, for tests of that fleet itself: `patina dev` runs three regions and a global tier, and supervises them. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import { type CommandResult, type Environment, runPatina } from "../processes/commands.ts";
import { PATINA } from "../processes/programs.ts";
import { Service } from "../processes/service.ts";
import { expectThat, until } from "../until.ts";

/** The number of ports that the fleet may use, from the first one on. */
const PORTS = 40;
const READY_WITHIN_MS = 120_000;

type Listed = readonly { readonly name: string; readonly api: string; readonly node_dir: string }[];

/** The content of `fleet.json`. */
interface FleetFile {
  readonly control: string;
  readonly regions: Readonly<Record<string, Listed>>;
  readonly global: Listed;
}

export class DevFleet {
  readonly file: FleetFile;
  readonly #path: string;
  readonly #dev: Service;

  private constructor(path: string, dev: Service) {
    this.#path = path;
    this.#dev = dev;
    this.file = JSON.parse(readFileSync(path, "utf8")) as FleetFile;
  }

  /** Runs it in `dir/fleet`, without sample data. Resolves once every agent is ready. */
  static async start(dir: string, holdDownMs: number, env: Environment = {}): Promise<DevFleet> {
    const flags = [
      "--dir",
      join(dir, "fleet"),
      "--base-port",
      await freePorts(PORTS),
      "--machines",
      0,
      "--hold-down",
      holdDownMs,
    ];
    const command = [process.execPath, PATINA, "dev", ...flags.map(String)] as const;
    const dev = new Service({ name: "patina dev", command, env, log: join(dir, "dev.log"), restarts: false });
    dev.launch();
    await until(
      "the fleet is ready",
      () => !dev.isRunning || dev.log().includes("Ctrl-C stops the fleet"),
      READY_WITHIN_MS,
    );
    expectThat(dev.isRunning, `the fleet did not start: ${dev.lastWords()}`);
    return new DevFleet(join(dir, "fleet/fleet.json"), dev);
  }

  /** The HTTP API of an agent in this region, or in the global tier. */
  api(cluster: string, index: number): string {
    return must((cluster === "global" ? this.file.global : this.file.regions[cluster])?.[index], "an agent").api;
  }

  readonly patina = async (...args: readonly string[]): Promise<CommandResult> =>
    runPatina(args, { PATINA_FLEET: this.#path });

  async stop(): Promise<void> {
    await this.#dev.stop();
  }
}
