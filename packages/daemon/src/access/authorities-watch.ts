/** The authorities of other clusters, whose members may call this agent. The directory is read again when it changes. */
import type { X509Certificate } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { type Authorities, readAuthorities } from "@patina/security";
import { everySecondsAlone, fileMark, type Stop } from "@patina/system";
import type { Logger } from "@patina/telemetry";

const LOOK_EVERY_SECONDS = 2;

export class AuthoritiesWatch {
  readonly #dir: string | undefined;
  readonly #log: Logger;
  #authorities: Authorities = new Map();
  #texts = "";
  #fault: string | undefined;
  /** Of the files when they were last read without a problem. */
  #mark: string | undefined;
  #stopLooking: Stop | undefined;

  private constructor(dir: string | undefined, log: Logger) {
    this.#dir = dir;
    this.#log = log;
  }

  /** A missing directory is a fault that can be mended while the agent runs. */
  static async open(dir: string | undefined, log: Logger): Promise<AuthoritiesWatch> {
    const watch = new AuthoritiesWatch(dir, log);
    await watch.#look();
    if (dir !== undefined) watch.#stopLooking = everySecondsAlone(LOOK_EVERY_SECONDS, async () => watch.#look());
    return watch;
  }

  of(cluster: string): readonly X509Certificate[] {
    return this.#authorities.get(cluster) ?? [];
  }

  /** All of them as PEM. Each HTTPS request of this agent asks for it. */
  get texts(): string {
    return this.#texts;
  }

  /** What is wrong with the files, in words. */
  get fault(): string | undefined {
    return this.#fault;
  }

  close(): void {
    this.#stopLooking?.();
  }

  async #look(): Promise<void> {
    if (this.#dir === undefined) return;
    const mark = markOf(this.#dir);
    if (mark !== undefined && mark === this.#mark) return;
    try {
      const { authorities, problems } = await readAuthorities(this.#dir, this.#authorities);
      this.#authorities = authorities;
      this.#texts = [...authorities.values()].flat().map(String).join("");
      const [problem] = problems.values();
      this.#tell(problem);
    } catch (thrown) {
      this.#tell(messageOf(thrown));
    }
    this.#mark = this.#fault === undefined ? mark : undefined;
  }

  #tell(problem: string | undefined): void {
    if (problem !== undefined && problem !== this.#fault) this.#log.warn({ problem }, "cannot read api.authorities");
    this.#fault = problem;
  }
}

/** Undefined if a file cannot be reached. Reading then names the problem. */
function markOf(dir: string): string | undefined {
  try {
    return readdirSync(dir)
      .map((name) => `${name}:${fileMark(join(dir, name))}`)
      .join();
  } catch {
    return undefined;
  }
}
