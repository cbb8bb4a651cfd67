/** A whole agent in the test's process, with all listeners on free ports. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { SqlValue } from "@patina/base";
import { formatKeyring, newKeyring } from "@patina/security";
import { freePorts, Issuer } from "@patina/security/testing";
import { newKey, newNodeId } from "@patina/system";
import { Hono } from "hono";
import { expect, vi } from "vitest";
import { agentConfigSchema, type DaemonConfig } from "../config/config.js";
import type * as Built from "../daemon.js";
import { readSchema } from "../program.js";

/** The built file, since it starts threads and processes from built files. */
const { Daemon } = (await import(new URL("../../dist/daemon.js", import.meta.url).href)) as typeof Built;

export interface Wanted {
  readonly seed?: WholeAgent;
  readonly token?: string;
  readonly isEnforced?: boolean;
}

export async function eventually(check: () => unknown): Promise<void> {
  await vi.waitFor(check, { timeout: 40_000, interval: 10 });
}

export class WholeAgent {
  readonly dir: string;
  readonly corrosionUrl: string;
  readonly postgresPort: number;
  daemon: Built.Daemon;

  private constructor(dir: string, port: number, daemon: Built.Daemon) {
    this.dir = dir;
    this.corrosionUrl = `http://127.0.0.1:${port + 2}`;
    this.postgresPort = port + 3;
    this.daemon = daemon;
  }

  /** The schema is the file `schema/1.sql` of the agent's directory. */
  static async start(schemaSql: string, { seed, token, isEnforced = false }: Wanted = {}): Promise<WholeAgent> {
    const dir = mkdtempSync(join(tmpdir(), "patina-whole-"));
    mkdirSync(join(dir, "schema"));
    writeFileSync(join(dir, "schema/1.sql"), schemaSql);
    const port = await freePorts(4);
    const at = (n: number): string => `127.0.0.1:${port + n}`;
    const seeds = seed === undefined ? [] : [seed.daemon.config.gossip.address];
    const config = agentConfigSchema.parse({
      node_dir: join(dir, "node"),
      cluster: { name: "iad" },
      gossip: { address: at(0), seeds, ...(isEnforced ? await secured(dir) : { insecure: true }) },
      api: { address: at(1), access: isEnforced ? "enforce" : "open" },
      corrosion: { address: at(2), postgres_address: at(3), admin_socket: join(dir, "admin.sock"), token },
      schema: { paths: [join(dir, "schema")] },
      query: { deadline_ms: 600_000 },
      log: { level: "silent" },
    });
    return new WholeAgent(dir, port, await run(config));
  }

  async write(sql: string, params: readonly SqlValue[] = []): Promise<void> {
    const outcome = await this.daemon.write({ kind: "statements", statements: [{ sql, params }] });
    if (!outcome.ok) throw outcome.error;
  }

  async restart(): Promise<void> {
    await this.daemon.stop();
    this.daemon = await run(this.daemon.config);
  }

  async stop(): Promise<void> {
    await this.daemon.stop();
    rmSync(this.dir, { recursive: true, force: true });
  }
}

async function run(config: DaemonConfig): Promise<Built.Daemon> {
  const tier = { role: "regional", schemaSql: readSchema(config.schema?.paths ?? []) } as const;
  const daemon = await Daemon.start({ config, tier, version: "test", onFatal: ({ message }) => expect.fail(message) });
  await daemon.serve(new Hono());
  await eventually(() => expect(daemon.hasSynced).toBe(true));
  return daemon;
}

async function secured(dir: string): Promise<object> {
  const issuer = new Issuer(Date.now());
  const { ca, certificate, key } = await issuer.credentials(await issuer.authority("iad"), { node: newNodeId() });
  const file = (name: string, text: string): string => {
    writeFileSync(join(dir, name), text, { mode: 0o600 });
    return join(dir, name);
  };
  const tls = { ca: file("ca.crt", ca), cert: file("member.crt", certificate), key: file("member.key", key) };
  return { tls, keyring: file("keyring.json", formatKeyring(newKeyring(newKey()))) };
}
