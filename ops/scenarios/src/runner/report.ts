/** Prints the progress and the results of a run. */
import { systemNow } from "@patina/system";
import { seconds } from "@patina/testkit";

const PROBLEMS_SHOWN = 8;

export class Report {
  readonly #startMs = systemNow().monotonicMs;
  failed = 0;

  readonly say = (line: string): void => {
    process.stdout.write(`  ${seconds(systemNow().monotonicMs - this.#startMs).padStart(7)}  ${line}\n`);
  };

  /** Prints the result of a check with its problems. */
  check(name: string, problems: readonly string[], facts = ""): void {
    if (problems.length > 0) this.failed++;
    const result = problems.length === 0 ? `ok      ${name}` : `FAILED  ${name}: ${problems.length} problems`;
    this.say(facts === "" ? result : `${result} (${facts})`);
    for (const problem of problems.slice(0, PROBLEMS_SHOWN)) this.say(`          ${problem}`);
  }
}
