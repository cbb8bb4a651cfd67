/** A PostgreSQL server of the test's own, from Debian's package. It listens only on a socket in its directory. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { eventually } from "@patina/daemon/testing";
import pg from "pg";

const VERSIONS = "/usr/lib/postgresql";
const NOBODY = 65_534;

const programs = (existsSync(VERSIONS) ? readdirSync(VERSIONS) : [])
  .map((version) => join(VERSIONS, version, "bin"))
  .find((dir) => existsSync(join(dir, "initdb")));

export const hasPostgres = programs !== undefined;

export interface RealPostgres {
  readonly client: pg.Client;
  readonly stop: () => Promise<void>;
}

export async function startPostgres(): Promise<RealPostgres> {
  const dir = mkdtempSync(join(tmpdir(), "patina-pg-"));
  const isRoot = process.getuid?.() === 0; // The server refuses to run as root.
  if (isRoot) chownSync(dir, NOBODY, NOBODY);
  const options = { cwd: dir, env: { TZ: "UTC" }, ...(isRoot && { uid: NOBODY, gid: NOBODY }) };
  const setup = ["-D", dir, "-U", "patina", "--auth=trust", "--no-sync", "--locale=C.UTF-8"];
  await promisify(execFile)(`${programs}/initdb`, setup, options);
  const settings = ["-D", dir, "-k", dir, "-p", "5432", "-h", "", "-F", "--timezone=UTC", "--jit=off"];
  const server = spawn(`${programs}/postgres`, settings, { ...options, stdio: "ignore" });
  const ended = once(server, "exit");
  let client: pg.Client | undefined;
  const stop = async (): Promise<void> => {
    await client?.end();
    server.kill("SIGINT");
    await ended;
    rmSync(dir, { recursive: true, force: true });
  };
  try {
    await eventually(async () => {
      const attempt = new pg.Client({ host: dir, port: 5432, user: "patina", database: "postgres" });
      await attempt.connect();
      client = attempt;
    });
  } catch (thrown) {
    await stop();
    throw thrown;
  }
  return { client: client as pg.Client, stop };
}
