/** HAProxy with the guide's configuration, and users who send it requests all year. */
import { type Fleet, proxyConfig, type RunningTool, startTool, SteadyRequests, until } from "@patina/testkit";
import { WITHIN_MS } from "../delays.ts";
import { SERVED_APP } from "../services.ts";
import { Traffic } from "./traffic.ts";
import type { Verdicts } from "./verdicts.ts";

const REQUEST_EVERY_MS = 200;

export class Proxy {
  answered = 0;
  readonly traffic: Traffic;
  readonly #fleet: Fleet;
  readonly #verdicts: Verdicts;
  readonly #appPort: number;
  #running: { readonly tool: RunningTool; readonly requests: SteadyRequests } | undefined;

  constructor(fleet: Fleet, verdicts: Verdicts, appPort: number) {
    this.#fleet = fleet;
    this.#verdicts = verdicts;
    this.#appPort = appPort;
    this.traffic = new Traffic(fleet, verdicts);
  }

  /**
   * Starts a proxy, and moves the users there once it serves. It asks the present routers instead of two workers, because
   * it belongs to no region, and has to keep serving when a whole region is lost.
   */
  async reload(): Promise<void> {
    const config = proxyConfig(this.#fleet, "haproxy", this.#fleet.hosts("global"));
    const tool = await startTool(this.#fleet, "haproxy", this.#appPort, config);
    try {
      const serves = async (): Promise<boolean> => (await tool.hosts()) !== "failed";
      await until(() => `HAProxy serves: ${tool.output()}`, serves, WITHIN_MS);
    } catch (thrown) {
      await tool.stop();
      throw thrown;
    }
    await this.stop();
    const requests = new SteadyRequests(tool.entrance, (...outcome) => this.#judge(...outcome), REQUEST_EVERY_MS);
    this.#running = { tool, requests };
  }

  async stop(): Promise<void> {
    await this.#running?.requests.stop();
    await this.#running?.tool.stop();
    this.#running = undefined;
  }

  /** The proxy would hide a refused connection by trying the next machine, so a drained machine answers on, and that counts as a failure. */
  #judge(text: string, sentMs: number): void {
    const lives = this.#fleet.machines.lives(SERVED_APP);
    // A new host of a reused name has a later machine.
    const hasEnded = (lives.findLast(({ machine }) => machine.worker.name === text)?.endedMs ?? Infinity) < sentMs;
    const outcome = hasEnded ? `failed at the ended machine of ${text}` : text;
    const hasFailed = outcome.startsWith("failed");
    this.#verdicts.note("requests through the proxy", hasFailed, sentMs);
    if (!hasFailed) {
      this.answered++;
      this.traffic.judge(text, sentMs);
    } else if (!this.#verdicts.allowancesAt(sentMs).some(({ requests }) => requests))
      this.#verdicts.fail("endpoints", `a request through the proxy ${outcome.split("<")[0]}`);
  }
}
