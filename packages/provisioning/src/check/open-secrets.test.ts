/** `patina config check` names the secrets that other users can read. */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { checkSecrets } from "./open-secrets.ts";

function findingsFor(name: string, text: string, mode = 0o644, dirMode = 0o755, hasSocket = false): unknown {
  // A user's own temporary directory may be closed to others.
  const dir = mkdtempSync("/tmp/patina-secrets-");
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, name), text);
  chmodSync(join(dir, name), mode);
  chmodSync(dir, dirMode);
  if (hasSocket) writeFileSync(join(dir, "api.sock"), "");
  return checkSecrets(join(dir, "iad.toml"), {
    node_dir: dir,
    checkpoint: { key_file: join(dir, "key.json"), store: `file://${dir}` },
    corrosion: { admin_socket: join(dir, "admin.sock") },
    api: { local: { address: `unix:${dir}/api.sock` } },
  });
}

test.each([
  ["iad.env", "AWS_REGION=x\nAWS_SECRET_ACCESS_KEY=hidden\n"],
  ["iad.env", "https_proxy=http://me:hidden@proxy:3128\n"],
  ["iad.register.env", "CONSUL_HTTP_TOKEN=hidden\n"],
  ["iad.local.toml", '[postgres]\ntoken = "hidden"\n'],
  ["iad.toml", 'corrosion = { token = "hidden" }\n'],
  ["key.json", '{"key":"hidden"}'],
])("%s with %j is named only while others can read it", (name, text) => {
  const findings = findingsFor(name, text);
  expect(findings).toMatchObject([{ level: "note", text: expect.stringContaining(name) }]);
  expect(JSON.stringify(findings)).not.toContain("hidden");
  expect(findingsFor(name, text, 0o640)).toEqual([]);
  expect(findingsFor(name, text, 0o644, 0o750)).toEqual([]);
});

test.each(["key.json", "iad.env", "state.db", "v1", "admin.sock"])(
  "%s is named while the socket's group can use it",
  (name) => {
    expect(findingsFor(name, "TOKEN=hidden", 0o660, 0o750, true)).toMatchObject([
      { text: expect.stringContaining("the local socket's group") },
    ]);
    expect(findingsFor(name, "TOKEN=hidden", 0o600, 0o750, true)).toEqual([]);
    expect(findingsFor(name, "TOKEN=hidden", 0o660, 0o700, true)).toEqual([]);
  },
);

test.each([
  ["iad.env", "HTTPS_PROXY=http://proxy:3128\n# AWS_SECRET_ACCESS_KEY=\nAWS_WEB_IDENTITY_TOKEN_FILE=/run/token\n"],
  ["iad.toml", '# token = "example"\n'],
])("%s without a secret may be open", (name, text) => {
  expect(findingsFor(name, text)).toEqual([]);
});
