/** The production store on files. A problem found with the store in memory counts only if it also happens here. */
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync, statSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Hlc, OriginId, Write, WriteOutcome } from "@patina/base";
import { adoptImage, convertToImage, ReplicatedDatabase } from "@patina/database";
import { databaseId, type OpenOptions, type Saved, type SeenRow, type ExploredStore } from "./explored-store.ts";

const SCHEMA = `CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, value TEXT NOT NULL DEFAULT '');
-- @owner worker
CREATE TABLE leases (id TEXT NOT NULL PRIMARY KEY, worker TEXT, term INTEGER NOT NULL DEFAULT 0);`;
const CLUSTER = { name: "iad", generation: 1 };
const [DATABASE, LOG] = ["state.db", "state.db-wal"];
const CLOCK =
  "_patina_epoch, _patina_hlc, (SELECT origin FROM _patina_origins WHERE idx = _patina_origin), _patina_version";

/** The files of a disk, and their content. */
interface SavedFiles extends Saved {
  readonly dir: string;
}

/** The directories of all members while a history is played. */
export class DiskFolders {
  readonly #home = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "patina-explore-"));
  #count = 0;

  /** Copies these files to a new directory, and truncates the log to this many bytes. */
  copy(from: string | undefined, logBytes = Infinity): string {
    const dir = join(this.#home, String(this.#count++));
    mkdirSync(dir);
    for (const name of [DATABASE, LOG]) {
      if (from !== undefined && existsSync(join(from, name))) copyFileSync(join(from, name), join(dir, name));
    }
    if (logBytesIn(dir) > logBytes) truncateSync(join(dir, LOG), logBytes);
    return dir;
  }

  remove(): void {
    rmSync(this.#home, { recursive: true, force: true });
  }
}

export class ExploredFileStore extends ReplicatedDatabase implements ExploredStore {
  readonly dir: string;
  readonly #folders: DiskFolders;
  readonly #ids: { readonly last: number };
  #synced: { readonly bytes: number; readonly saved: Saved };

  constructor(folders: DiskFolders, { node, saved, databases }: OpenOptions) {
    const dir = folders.copy((saved as SavedFiles | undefined)?.dir);
    const ids = { last: saved === undefined || saved.isImage ? databases - 1 : databases };
    super({
      path: join(dir, DATABASE),
      cluster: CLUSTER,
      node: (node + 1).toString(16).padStart(32, "0"),
      worker: `w${node}`,
      newDbId: () => databaseId(node, ++ids.last),
      schemaSql: SCHEMA,
      walAutocheckpointPages: 0, // A power loss truncates the log, so no page may move out of it.
    });
    this.dir = dir;
    this.#folders = folders;
    this.#ids = ids;
    this.#synced = { bytes: logBytesIn(dir), saved: this.#look() };
  }

  get databases(): number {
    return this.#ids.last;
  }

  override commit(writes: readonly Write[], wallMs: number): WriteOutcome[] {
    const outcomes = super.commit(writes, wallMs);
    if (this.isDurable) this.#noteSynced();
    return outcomes;
  }

  override makeDurable(): void {
    super.makeDurable();
    this.#noteSynced();
  }

  get seen(): ReadonlyMap<string, SeenRow> {
    return this.#look().seen;
  }

  saved(): SavedFiles {
    return { dir: this.#folders.copy(this.dir), ...this.#look() };
  }

  get afterPowerLoss(): SavedFiles {
    return { dir: this.#folders.copy(this.dir, this.#synced.bytes), ...this.#synced.saved };
  }

  image(): SavedFiles {
    const saved = this.saved();
    const path = join(saved.dir, DATABASE);
    const { digest } = convertToImage(path);
    adoptImage(path, { cluster: CLUSTER.name, digest, generation: CLUSTER.generation });
    return { ...saved, isImage: true };
  }

  housekeep(): void {
    while (this.maintain(100));
  }

  #noteSynced(): void {
    this.#synced = { bytes: logBytesIn(this.dir), saved: this.#look() };
  }

  #look(): Saved {
    const isZoned = this.columns("t").includes("zone");
    const tables = [
      ["t", `value, NULL, ${isZoned ? "zone" : "NULL"}`],
      ["leases", "coalesce(worker, '') || ':' || term, worker, NULL"],
    ];
    const names = this.read("SELECT name FROM sqlite_schema WHERE name = '_patina_rows_u'");
    if (names.length > 0) tables.push(["u", "value, NULL, NULL"]);
    const seen = tables.flatMap(([table = "", columns = ""]) =>
      this.read(`SELECT id, ${columns}, ${CLOCK} FROM _patina_rows_${table}`).map((row): [string, SeenRow] => {
        const [id, text, owner, more, epoch, hlc, origin, version] = row;
        const stamp = { epoch: Number(epoch), hlc: hlc as Hlc, origin: origin as OriginId, version: Number(version) };
        return [
          `${table}/${String(id)}`,
          {
            text: String(text),
            owner: owner === null ? undefined : String(owner),
            more: more === null ? undefined : String(more),
            ...stamp,
          },
        ];
      }),
    );
    return { seen: new Map(seen), held: this.holdings(), isImage: false };
  }
}

function logBytesIn(dir: string): number {
  return statSync(join(dir, LOG), { throwIfNoEntry: false })?.size ?? 0;
}
