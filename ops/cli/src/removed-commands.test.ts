/** A script that still uses a removed command fails with a usage error, and is never read as another command. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { readContexts, writeContexts } from "./contexts/contexts.ts";
import { programFor } from "./program.ts";
import { wordsIn } from "./testing/idle-program.ts";

async function run(line: string): Promise<void> {
  const words = wordsIn(line);
  const program = await programFor(words[0], () => undefined);
  await program.parseAsync(words, { from: "user" });
}

test.each([
  "explain web",
  "history web",
  "apps watch web",
  "schema plan schema.sql",
  "schema types",
  "claim jobs 1",
  "check iad.toml",
  "token revoke 0123",
  "revoke host iad-3",
  "fleet remove iad iad-3",
  "fleet retire iad",
  "region forget iad",
  "global restore",
  "global rollback",
  "global rebuild",
  "checkpoint drill",
  "checkpoint show latest",
])("`%s` is an unknown command", async (line) => {
  await expect(run(line)).rejects.toThrow("unknown command");
});

test.each([
  "members evict iad-3",
  "context add prod https://127.0.0.1:8080",
  "checkpoint adopt file:///store iad",
  "fleet init iad",
  "fleet init iad --standalone",
  "fleet add iad iad-1 --address 127.0.0.1",
  "fleet token iad",
  "fleet renew iad",
  "fleet rotate iad",
  "region add iad",
  "region drain iad",
  "region resume iad",
  "region restore iad --from latest",
  "region rollback iad --to latest",
  "region rollback iad --region fra --to latest",
  "region readmit iad",
  "region undo iad --to latest",
  "region split iad ewr",
  "region retire iad",
  "workers auto-remove iad 10m",
])("`%s` has too many arguments", async (line) => {
  await expect(run(line)).rejects.toThrow("too many arguments");
});

test.each([
  ["handoff list --region iad", "missing required argument 'key'"],
  ["tls ca dir --region iad --cluster iad", "unknown option '--cluster'"],
])("`%s` fails with: %s", async (line, message) => {
  await expect(run(line)).rejects.toThrow(message);
});

test.each([
  ["context use test", "test is not a URL"],
  ["context remove prod", "prod is not a URL"],
  ["context list", "there is no context list"],
])("`%s` changes no context", async (line, message) => {
  const home = mkdtempSync(join(tmpdir(), "patina-contexts-"));
  vi.stubEnv("XDG_CONFIG_HOME", home);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(home, { recursive: true });
  });
  const saved = { current: "prod", contexts: { prod: "https://127.0.0.1:8080", test: "https://127.0.0.2:8080" } };
  writeContexts(saved);
  await expect(run(line)).rejects.toThrow(message);
  expect(readContexts()).toEqual(saved);
});
