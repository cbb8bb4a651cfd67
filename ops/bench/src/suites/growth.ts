/** How the time of commands grows with each tenfold step of rows, apps and tables, and how long they hold up their agent. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { PatinaClient } from "@patina/api";
import { DevFleet, PATINA } from "@patina/testkit";
import { slowestAnswerMs } from "../meters/slowest-answer.ts";
import { type Figure, figure, figureAlone, type Measured } from "../report.ts";
import { median, secondsOf } from "../rounds.ts";
import type { Suite } from "./suite.ts";

const GROWTH_MAX = 12;
const HELD_MS_MAX = 50;
const ROUNDS = 3;

export const growthSuite: Suite = async ({ dir, isQuick }) => {
  const fleet = await DevFleet.start(dir, 300);
  try {
    const steps = new Steps(dir, fleet);
    for (const rows of isQuick ? [100, 1000] : [1000, 10_000, 100_000]) await steps.ofRows(rows);
    await steps.ofTables("fra", isQuick ? 10 : 100);
    await steps.ofTables("syd", isQuick ? 100 : 1000);
    return steps.figures;
  } finally {
    await fleet.stop();
  }
};

class Steps {
  readonly #dir: string;
  readonly #fleet: DevFleet;
  /** By command, its figures so far and its time at the last step. */
  readonly #commands = new Map<string, { readonly figures: readonly Figure[]; readonly last: Measured }>();

  constructor(dir: string, fleet: DevFleet) {
    this.#dir = dir;
    this.#fleet = fleet;
  }

  get figures(): Figure[] {
    return [...this.#commands.values()].flatMap(({ figures }) => figures);
  }

  /** Every row is an app of its own. */
  async ofRows(count: number): Promise<void> {
    const [size, file] = [`${count} rows`, join(this.#dir, "machines.csv")];
    const rows = Array.from({ length: count }, (_, i) => `m-${i},app-${i},started,${count}\n`);
    writeFileSync(file, `id,app,state,memory_mb\n${rows.join("")}`);
    await this.#write("import", size, ["import", "machines", file, "--region", "iad"]);
    await this.#run(["verify", "--all", "--within", "300"]);
    const query = ["query", "SELECT * FROM machines", "--region", "iad"];
    await this.#read("query as a table", size, "iad", query);
    await this.#read("query as JSON", size, "iad", [...query, "-o", "json"]);
    await this.#read("apps resolve", size, "global", ["apps", "resolve", "app-7"]);
    await this.#read("apps list", size, "global", ["apps", "list"]);
    await this.#read("verify", size, "iad", ["verify", "--all"]);
  }

  async ofTables(region: string, count: number): Promise<void> {
    const [size, file] = [`${count} tables`, join(this.#dir, "schema.sql")];
    const { sql } = await new PatinaClient(this.#fleet.api(region, 0)).request<{ sql: string }>("/v1/schema");
    const tables = Array.from(
      { length: count },
      (_, i) => `CREATE TABLE t${i} (id TEXT NOT NULL PRIMARY KEY, n INT DEFAULT 0);\n`,
    );
    // An agent remembers the schemas that it has compiled, so each round has another text.
    const prepare = (round: number): void => writeFileSync(file, `${sql}\n${tables.join("")}-- ${round}\n`);
    await this.#read(
      "schema apply --dry-run",
      size,
      region,
      ["schema", "apply", "--dry-run", file, "--region", region],
      prepare,
    );
    await this.#write("schema apply", size, ["schema", "apply", file, "--region", region]);
  }

  async #write(command: string, size: string, args: readonly string[]): Promise<void> {
    this.#add(command, size, [await this.#run(args)], []);
  }

  async #read(
    command: string,
    size: string,
    cluster: string,
    args: readonly string[],
    prepare?: (round: number) => void,
  ): Promise<void> {
    const agent = new PatinaClient(this.#fleet.api(cluster, 0));
    const [seconds, held]: [number[], number[]] = [[], []];
    for (let round = 0; round < ROUNDS; round++) {
      prepare?.(round);
      held.push(await slowestAnswerMs(agent, async () => seconds.push(await this.#run(args))));
    }
    const slowest = { name: `${command}, ${size}: slowest /livez`, unit: "ms", values: held };
    this.#add(command, size, seconds, [figureAlone(slowest, { of: "value", atMost: HELD_MS_MAX })]);
  }

  #add(command: string, size: string, values: readonly number[], more: readonly Figure[]): void {
    const time = { name: `${command}, ${size}`, unit: "s", values };
    const { figures = [], last } = this.#commands.get(command) ?? {};
    const growth = last && {
      name: `${time.name}: growth`,
      unit: "times",
      values: [median(values) / median(last.values)],
    };
    const step = growth === undefined ? [] : [figureAlone(growth, { of: "value", atMost: GROWTH_MAX })];
    this.#commands.set(command, { figures: [...figures, figure(time), ...step, ...more], last: time });
  }

  /** Returns the command's time in seconds. Throws if it fails. */
  async #run(args: readonly string[]): Promise<number> {
    return secondsOf(async () => {
      const all = [PATINA, ...args, "--fleet", join(this.#dir, "fleet", "fleet.json")];
      const child = spawn(process.execPath, all, { stdio: ["ignore", "ignore", "pipe"] });
      const [said] = await Promise.all([text(child.stderr), once(child, "close")]);
      if (child.exitCode !== 0) throw new Error(`patina ${args.join(" ")} ended with ${child.exitCode}: ${said}`);
    });
  }
}
