/**
 * Starts and stops a whole fleet on this host, for `patina dev` and `patina tour`. It writes the agents' certificates
 * and configuration, runs the agents under a `Supervisor`, and serves the control API through which other commands stop
 * and start them.
 */
import { AppError } from "@patina/base";
import type { Port } from "@patina/api";
import { listenError } from "@patina/system";
import { writeLayout } from "./config-files.ts";
import { serveControl } from "./control-api.ts";
import { secureFleet } from "./fleet-security.ts";
import { type FleetShape, type Layout, layoutOf } from "./layout.ts";
import { Supervisor } from "./supervisor.ts";

export class LocalFleet {
  readonly layout: Layout;
  readonly supervisor: Supervisor;
  readonly #control: Port;

  private constructor(layout: Layout, supervisor: Supervisor, control: Port) {
    this.layout = layout;
    this.supervisor = supervisor;
    this.#control = control;
  }

  /** Starts every agent and waits until all are ready. After a failure, all of them are stopped again. */
  static async start(shape: FleetShape, onReady: (name: string) => void): Promise<LocalFleet> {
    const layout = layoutOf(shape);
    await secureFleet(layout);
    writeLayout(layout, shape);
    const supervisor = new Supervisor(layout);
    const control = await openControl(supervisor, layout);
    try {
      for (const { name } of layout.agents) supervisor.start(name);
      await supervisor.waitUntilAllReady(onReady);
    } catch (thrown) {
      await supervisor.stopAll();
      await control.close();
      throw thrown;
    }
    return new LocalFleet(layout, supervisor, control);
  }

  async stop(): Promise<void> {
    await this.supervisor.stopAll();
    await this.#control.close();
  }
}

async function openControl(supervisor: Supervisor, layout: Layout): Promise<Port> {
  try {
    return await serveControl(supervisor, layout.fleet, layout.controlPort);
  } catch (thrown) {
    const { code, message } = listenError(
      thrown as NodeJS.ErrnoException,
      "the fleet's control API",
      `127.0.0.1:${layout.controlPort}`,
    );
    throw new AppError(code, message, {
      cause: thrown,
      hint: "Is a local fleet running already? Stop it, or start another with --base-port and --dir.",
    });
  }
}
