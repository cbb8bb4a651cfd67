/** Follows a page of the guide against the fleet of `npm start`, and checks every output that the page shows. */
import { mkdtempSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { type DevFleet, Runbook, Terminal } from "@patina/testkit";
import { vi } from "vitest";

type Replacements = Readonly<Record<string, string>>;

export const UNTIL_SETTLED = { timeout: 60_000, interval: 300 };
export const PRINTED_PORTS = { router: 7101, worker: 7107, dns: 7125, consul: 7128 };

/** Each method finds the page's next command that begins with the given text. It may only skip commands that show no output. */
export class GuideReader {
  readonly #page: Runbook;
  readonly #terminal: Terminal;

  /** `dir` is the directory in which the fleet was started. */
  constructor(name: string, fleet: DevFleet, dir: string) {
    const clone = mkdtempSync(join(dir, "clone-"));
    symlinkSync(join(dir, "fleet"), join(clone, ".patina"));
    const shift = Number(new URL(fleet.api("global", 0)).port) - PRINTED_PORTS.router;
    const places = Object.values(PRINTED_PORTS).flatMap((port): [string, string][] => [
      [`:${port}/`, `:${port + shift}/`],
      [`-p ${port} `, `-p ${port + shift} `],
    ]);
    this.#page = new Runbook(`../guide/${name}`, fleet.patina);
    this.#terminal = new Terminal(this.#page, clone, Object.fromEntries(places));
  }

  /** Runs a command once. */
  async run(command: string, replacements: Replacements = {}): Promise<void> {
    this.#page.skipTo(command);
    await this.#terminal.next(command, replacements);
  }

  /** Repeats a command that only reads, until earlier changes have spread and it prints what the page shows. */
  async read(command: string, replacements: Replacements = {}): Promise<void> {
    this.#page.skipTo(command);
    await vi.waitFor(this.#terminal.prepare(command, replacements), UNTIL_SETTLED);
  }

  /** Runs an endless command until it has printed what the page shows. */
  async watch(command: string): Promise<void> {
    this.#page.skipTo(command);
    const stream = this.#terminal.follow(command);
    try {
      await vi.waitUntil(stream.output, UNTIL_SETTLED);
      await vi.waitFor(() => this.#page.checkOutput({ stdout: stream.output(), stderr: "" }), UNTIL_SETTLED);
    } finally {
      await stream.stop();
    }
  }

  /** Throws if the rest of the page shows output. */
  finish(): void {
    this.#page.skipTo();
  }
}
