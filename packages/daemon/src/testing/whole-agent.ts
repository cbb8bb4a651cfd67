/** A whole agent in the test's process, with one feature and its listener on a free port. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { SqlValue } from "@patina/base";
import { formatKeyring, newKeyring } from "@patina/security";
import { freePorts, Issuer } from "@patina/security/testing";
import { newKey, newNodeId } from "@patina/system";
import { Hono } from "hono";
import { expect, vi } from "vitest";
import { agentConfigSchema, type DaemonConfig } from "../config/config.ts";
import { Daemon } from "../daemon.ts";
import { type Feature, sectionsOf } from "../feature.ts";
import type { Frontend } from "../listeners/frontend.ts";

export interface Wanted {
  readonly seed?: WholeAgent;
  /** Does not wait until the agent has caught up, which it cannot while its seed is stopped. */
  readonly isBehind?: boolean;
  /** Also gives the agent a certificate, whose authority is `ca.crt` in its directory. */
  readonly isEnforced?: boolean;
  readonly feature?: Feature<{ readonly daemon: Daemon; readonly routes: Hono }>;
  /** The test must call its `resume` and `close`. */
  readonly frontend?: Frontend;
  /** The feature's configuration. */
  readonly sections?: (address: string, dir: string) => object;
}

export async function eventually(check: () => unknown): Promise<void> {
  await vi.waitFor(check, { timeout: 40_000, interval: 10 }).catch((cause: unknown) => {
    throw new Error("not within 40 s", { cause });
  });
}

export class WholeAgent {
  readonly dir: string;
  /** Of the feature's listener. */
  readonly port: number;
  daemon: Daemon;
  readonly #feature: Wanted["feature"];

  private constructor(dir: string, port: number, daemon: Daemon, feature: Wanted["feature"]) {
    this.dir = dir;
    this.port = port;
    this.daemon = daemon;
    this.#feature = feature;
  }

  /** The schema is the file `schema/1.sql` of the agent's directory. */
  static async start(
    schemaSql: string,
    { seed, isBehind = false, isEnforced = false, feature, frontend, sections }: Wanted = {},
  ): Promise<WholeAgent> {
    const dir = mkdtempSync(join(tmpdir(), "patina-whole-"));
    mkdirSync(join(dir, "schema"));
    writeFileSync(join(dir, "schema/1.sql"), schemaSql);
    const port = await freePorts(3);
    const at = (n: number): string => `127.0.0.1:${port + n}`;
    const seeds = seed === undefined ? [] : [seed.daemon.config.gossip.address];
    const config = agentConfigSchema
      .extend(sectionsOf(feature ? [feature] : []))
      .loose()
      .parse({
        node_dir: join(dir, "node"),
        cluster: { name: "iad" },
        gossip: { address: at(0), seeds, ...(isEnforced ? await secured(dir) : { insecure: true }) },
        api: { address: at(1), access: isEnforced ? "enforce" : "open" },
        ...sections?.(at(2), dir),
        schema: { paths: [join(dir, "schema")] },
        query: { deadline_ms: 600_000 },
        log: { level: "silent" },
      });
    return new WholeAgent(dir, port + 2, await run(config, feature, isBehind, frontend), feature);
  }

  async write(sql: string, params: readonly SqlValue[] = []): Promise<void> {
    const outcome = await this.daemon.write({ kind: "statements", statements: [{ sql, params }] });
    if (!outcome.ok) throw outcome.error;
  }

  async restart(frontend?: Frontend, isBehind = false): Promise<void> {
    await this.daemon.stop();
    this.daemon = await run(this.daemon.config, this.#feature, isBehind, frontend);
  }

  async stop(): Promise<void> {
    await this.daemon.stop();
    rmSync(this.dir, { recursive: true, force: true });
  }
}

async function run(
  config: DaemonConfig,
  feature: Wanted["feature"],
  isBehind = false,
  frontend?: Frontend,
): Promise<Daemon> {
  const tier = { role: "regional", schemaSql: "" } as const;
  const daemon = await Daemon.start({
    config,
    tier,
    ...(frontend && { frontend }),
    version: "test",
    onFatal: ({ message }) => expect.fail(message),
  });
  await daemon.serve({ daemon, routes: new Hono() }, feature ? [feature] : []);
  if (!isBehind) await eventually(() => expect(daemon.replica.may("serve")).toBe(true));
  return daemon;
}

async function secured(dir: string): Promise<object> {
  const issuer = new Issuer(Date.now());
  const { ca, certificate, key } = await issuer.credentials(await issuer.authority("iad"), {
    node: newNodeId(),
    hosts: ["127.0.0.1"],
  });
  const file = (name: string, text: string): string => {
    writeFileSync(join(dir, name), text, { mode: 0o600 });
    return join(dir, name);
  };
  const tls = { ca: file("ca.crt", ca), cert: file("member.crt", certificate), key: file("member.key", key) };
  return { tls, keyring: file("keyring.json", formatKeyring(newKeyring(newKey()))) };
}
