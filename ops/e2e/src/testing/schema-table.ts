/** A cluster whose hosts each have another kind of schema files, so that one restore covers all kinds. */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { must } from "@patina/base";
import { API } from "@patina/contract";
import { type CommandResult, type Fleet, type Host, outputOf, until } from "@patina/testkit";
import { expect } from "vitest";
import { listedPatina } from "./fleets.ts";

export const KINDS = ["equal", "wider", "narrower", "both", "conflicting", "absent"] as const;
export type Kind = (typeof KINDS)[number];
export type Way = "empty disk" | "restore" | "rollback" | "--source" | "--from regions";

type Severity = "problem" | "warning" | "note";

const WITHIN = { timeout: 60_000, interval: 250 };
const NOTES = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, body TEXT, old TEXT);\n";
const EXTRA = "CREATE TABLE extra (id TEXT NOT NULL PRIMARY KEY);\n";
const NARROW = NOTES.replace(", old TEXT", "");

/** Beside Patina's own tables. The checkpoints have the schema of `equal`. */
const FILES: Readonly<Record<Kind, string>> = {
  equal: NOTES,
  wider: NOTES + EXTRA,
  narrower: NARROW,
  both: NARROW + EXTRA,
  conflicting: NOTES.replace("old TEXT", "old INTEGER"),
  absent: "",
};

/** What the plan says about each kind, after its severity and its host. */
const DIFFERENCES: Readonly<Record<Kind, string>> = {
  equal: "",
  wider: "add table extra",
  narrower: "lack notes.old",
  both: "lack notes.old, and add table extra",
  conflicting: "define notes.old differently",
  absent: "lack notes",
};

export class SchemaTable {
  readonly #fleet: Fleet;
  readonly #cluster: string;
  readonly #kinds: ReadonlyMap<Host, Kind>;
  readonly #target: readonly string[];
  #isApplied = false;
  #checkpoint = "";
  #rows = [["kept", "body", "old"]];
  #writes = 0;

  /** `kinds` are in the order of the cluster's hosts. */
  constructor(fleet: Fleet, cluster: string, kinds: readonly Kind[]) {
    this.#fleet = fleet;
    this.#cluster = cluster;
    this.#kinds = new Map(fleet.hosts(cluster).map((host, at) => [host, must(kinds[at], "a kind of files")]));
    this.#target = cluster === "global" ? ["--global"] : ["--region", cluster];
  }

  get #hosts(): Host[] {
    return [...this.#kinds.keys()];
  }

  get #first(): Host {
    return must(this.#hosts[0], "a host");
  }

  /** The first host takes a checkpoint with the schema of `equal`. Then each host restarts with its own kind. */
  async setUp(): Promise<void> {
    await this.#restartAll(() => "equal");
    await this.#insert("kept");
    await this.#takeCheckpoint();
    await this.#restartAll((host) => this.#kinds.get(host) ?? "equal");
  }

  /** Applies the first host's schema, as the agents' findings advise, and takes a checkpoint with it. */
  async apply(): Promise<void> {
    const file = join(this.#fleet.dir, "in-use.sql");
    writeFileSync(file, (await this.#first.client.call(API.getSchema)).sql);
    await this.#patina("schema", "apply", file);
    this.#isApplied = true;
    await this.#takeCheckpoint();
  }

  /** Only a rebuild of the index keeps the row that is written just before. */
  async restore(way: Way): Promise<void> {
    if (way === "empty disk") {
      await this.#fleet.loseDisks(this.#cluster);
      await this.#fleet.startAgents(this.#cluster);
    } else {
      const id = `later-${++this.#writes}`;
      await this.#insert(id);
      if (way === "--from regions") this.#rows.push([id, "body", "old"]);
      // Routers are discovered in a random order, and a rebuild begins with the schema of one of them. A list fixes that order.
      const result = await listedPatina(this.#fleet)("region", ...this.#argumentsOf(way), ...this.#target);
      expectPlan(result, this.#notes(), way === "--from regions" ? this.#rows.length : undefined);
      if (way === "--from regions") await this.#takeCheckpoint();
    }
    await this.expectRunning();
  }

  async restart(): Promise<void> {
    await Promise.all(this.#hosts.map(async (host) => host.restart()));
    await this.expectRunning();
  }

  /** Every agent is ready, has never failed, shows the rows, and reports what its files call for. */
  async expectRunning(): Promise<void> {
    await this.#fleet.untilEqual(this.#cluster, WITHIN.timeout);
    for (const [host, kind] of this.#kinds) {
      const hasExtra = kind === "wider" && !this.#isApplied;
      await expectAgent(host, { kind, rows: this.#rows, hasExtra, severity: this.#severityOf(kind) });
    }
  }

  /** In a region, `status` fails for the conflict alone, and passes as soon as that host has the printed schema. */
  async expectRemedy(): Promise<void> {
    const [host] = must(
      [...this.#kinds].find(([, kind]) => kind === "conflicting"),
      "a host with conflicting files",
    );
    await this.untilStatus(7, `patina schema show ${this.#target.join(" ")} --sql`);
    writeFileSync(fileOf(host), await this.#patina("schema", "show", "--sql"));
    await this.untilStatus(0, "notes.old");
    this.#install(host, "conflicting");
  }

  async untilStatus(wanted: number, words: string): Promise<void> {
    let last = "";
    const isWanted = async (): Promise<boolean> => {
      const { status, stdout, stderr } = await this.#fleet.patina("status");
      last = stdout + stderr;
      return status === wanted && last.replaceAll(/\s+/g, " ").includes(words);
    };
    await until(() => `status exits with ${wanted} and says "${words}": ${last}`, isWanted, WITHIN.timeout);
  }

  /** A router's files are always the built-in ones, which count only until a schema is applied. */
  #severityOf(kind: Kind): Severity | undefined {
    if (kind === "equal" || (this.#isApplied && (kind === "absent" || this.#cluster === "global"))) return undefined;
    if (kind === "conflicting") return "problem";
    return kind === "wider" && !this.#isApplied ? "note" : "warning";
  }

  #notes(): string[] {
    return [...this.#kinds].flatMap(([host, kind]) => {
      const severity = this.#severityOf(kind);
      return severity === undefined ? [] : `${severity} ${host.name} ${DIFFERENCES[kind]}`;
    });
  }

  #argumentsOf(way: Exclude<Way, "empty disk">): string[] {
    if (way === "rollback") return ["rollback", "--to", this.#checkpoint];
    if (way === "--from regions") return ["restore", "--from", "regions"];
    const restore = ["restore", "--from", this.#checkpoint, "--replace"];
    if (way === "restore") return restore;
    const copy = pathToFileURL(join(this.#fleet.dir, `copy-${this.#writes}`));
    cpSync(new URL(this.#fleet.checkpoints), copy, { recursive: true });
    return [...restore, "--source", copy.href];
  }

  async #patina(...args: readonly string[]): Promise<string> {
    return outputOf(this.#fleet.patina(...args, ...this.#target));
  }

  async #insert(id: string): Promise<void> {
    const body = [[`INSERT INTO notes VALUES (?, 'body', 'old')`, [id]]];
    await this.#first.client.request("/v1/transactions", { method: "POST", body });
    await this.#fleet.untilEqual(this.#cluster, WITHIN.timeout);
  }

  async #takeCheckpoint(): Promise<void> {
    await this.#fleet.untilEqual(this.#cluster, WITHIN.timeout);
    this.#checkpoint = (await this.#first.client.call(API.createCheckpoint)).id;
  }

  async #restartAll(kindOf: (host: Host) => Kind): Promise<void> {
    const restarting = this.#hosts.map(async (host) => {
      this.#install(host, kindOf(host));
      await (host.role === "global" ? host.downgrade(programOf(host)) : host.restart());
    });
    await Promise.all(restarting);
  }

  /** Routers have no `schema.paths`, so each runs a copy of the program whose built-in files are edited, as another release's may be. */
  #install(host: Host, kind: Kind): void {
    const { installed } = this.#fleet;
    if (host.role === "regional") {
      const own = join(installed, "regional/schema");
      const builtIn = readdirSync(own).map((name) => readFileSync(join(own, name), "utf8"));
      writeFileSync(fileOf(host), [...builtIn, FILES[kind]].join("\n"));
      return host.configure({ schema: kind === "absent" ? undefined : { paths: [fileOf(host)] } });
    }
    const [program, edited] = [programOf(host), "global/schema/020-regions.sql"];
    if (!existsSync(program)) {
      mkdirSync(program);
      for (const path of ["global/bundle", "global/schema", "global/package.json"])
        cpSync(join(installed, path), join(program, path), { recursive: true });
      symlinkSync(join(installed, "node_modules"), join(program, "node_modules"));
    }
    writeFileSync(join(program, edited), readFileSync(join(installed, edited), "utf8") + FILES[kind]);
  }
}

function expectPlan({ status, stderr }: CommandResult, notes: readonly string[], keptRows: number | undefined): void {
  expect(status, stderr).toBe(0);
  const printed = [...stderr.matchAll(/^ +(\w+) for (\S+): the (?:built-in )?schema files (.*?)\. The /gm)];
  expect(printed.map((note) => note.slice(1).join(" ")).sort(), stderr).toEqual(notes.toSorted());
  expect(/keep your own tables, with these rows: notes (\d+)\n/.exec(stderr)?.[1], stderr).toBe(keptRows?.toString());
}

interface Expected {
  readonly kind: Kind;
  readonly rows: readonly (readonly string[])[];
  readonly hasExtra: boolean;
  readonly severity: Severity | undefined;
}

async function expectAgent(host: Host, { kind, rows, hasExtra, severity }: Expected): Promise<void> {
  const what = `${host.name} with ${kind} files`;
  await host.ready();
  expect(unplannedExits(host), what).toEqual([]);
  expect((await host.client.query("SELECT * FROM notes ORDER BY id")).rows, what).toEqual(rows);
  expect((await host.client.call(API.getSchema)).sql.includes(EXTRA), what).toBe(hasExtra);
  const findings = async (): Promise<string[]> => {
    const { findings: all = [] } = await host.client.call(API.getReadiness);
    return all.flatMap((it) => (it.name.includes("schema") ? `${it.severity} ${it.name}` : [])).sort();
  };
  const expected = [
    ...(severity === "problem" ? ["problem conflicting-schema"] : []),
    ...(severity === "problem" || severity === "warning" ? ["warning schema-file"] : []),
  ];
  await expect.poll(findings, { ...WITHIN, message: what }).toEqual(expected);
}

function unplannedExits({ failures }: Host): string[] {
  return failures;
}

function fileOf({ dir }: Host): string {
  return join(dir, "schema.sql");
}

function programOf({ dir }: Host): string {
  return join(dir, "program");
}
