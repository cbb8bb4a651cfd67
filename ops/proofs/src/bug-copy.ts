/** The copy of the checkout in which bugs are planted, one at a time. */
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { copyCheckout } from "./copy-checkout.ts";
import { runnerNameOf } from "./lock.ts";
import { type PlantedBug, withBug } from "./planted-bug.ts";

/** These tests start agents, which run the bundled programs. */
const WITH_AGENTS = /^ops\/(e2e|scenarios\/src\/year)\//;

export class BugCopy {
  readonly dir: string;
  #planted: { readonly file: string; readonly original: string } | undefined;
  #isBugBundled = false;

  constructor(root: string) {
    const prefix = `${runnerNameOf(root)}-`;
    const ofKilledRuns = readdirSync(tmpdir()).filter((name) => name.startsWith(prefix));
    for (const name of ofKilledRuns) rmSync(join(tmpdir(), name), { recursive: true, force: true });
    this.dir = copyCheckout(root, prefix);
  }

  /** Removes the previous bug, and plants this one if there is one. */
  async plant(bug: PlantedBug | undefined): Promise<void> {
    if (this.#planted !== undefined) writeFileSync(join(this.dir, this.#planted.file), this.#planted.original);
    this.#planted = undefined;
    const needsBundles = bug !== undefined && WITH_AGENTS.test(bug.test);
    if (this.#isBugBundled && !needsBundles) await this.#bundle();
    this.#isBugBundled = needsBundles;
    if (bug === undefined) return;
    const original = readFileSync(join(this.dir, bug.file), "utf8");
    this.#planted = { file: bug.file, original };
    writeFileSync(join(this.dir, bug.file), withBug(original, bug));
    if (needsBundles) await this.#bundle();
  }

  remove(): void {
    rmSync(this.dir, { recursive: true, force: true });
  }

  async #bundle(): Promise<void> {
    await promisify(execFile)(process.execPath, ["ops/dev/build/bundle.mjs"], { cwd: this.dir });
  }
}
