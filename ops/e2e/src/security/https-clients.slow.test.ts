/** Ordinary HTTPS clients accept an agent's certificate once they know its authority, and web pages of strangers reach nothing. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { needs } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import { type Fleet, type Host, NO_CREDENTIALS, runCommand, runPatina, until, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;
/** A host that is known by its name. */
let named: Host;
let [ca, url, home] = ["", "", ""];

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 2 });
  ca = join(fleet.authority("iad"), "ca.crt");
  named = fleet.host("iad-2");
  url = named.api;
  home = mkdtempSync(join(tmpdir(), "patina-clients-"));
});

afterAll(async () => {
  rmSync(home, { recursive: true, force: true });
  await fleet.stop();
});

test("curl accepts it by name and by address, and nothing without the authority", needs("curl"), async () => {
  const options = ["-s", "--resolve", `${new URL(url).host}:${named.ip}`];
  for (const each of [url, fleet.host("iad-1").api]) {
    const { status, stdout } = await runCommand("curl", [...options, "--cacert", ca, `${each}/livez`]);
    expect([status, stdout]).toEqual([0, '{"status":"ok","cluster":"iad"}']);
  }
  expect((await runCommand("curl", [...options, `${url}/livez`])).status).toBe(60);
});

test("every agent answers to its cluster's shared name, and to no other cluster's", needs("curl"), async () => {
  const token = await fleet.token("iad", "read");
  for (const { api, ip } of fleet.hosts("iad")) {
    const ask = async (name: string) => {
      const host = `${name}:${new URL(api).port}`;
      const options = ["-sf", "--noproxy", "*", "--resolve", `${host}:${ip}`, "--cacert", ca, "--oauth2-bearer", token];
      return (await runCommand("curl", [...options, `https://${host}/v1/apps`])).status;
    };
    expect([await ask("patina-iad"), await ask("patina-fra")]).toEqual([0, 60]);
  }
});

test("Node's fetch accepts it", async () => {
  const script = `fetch("${url}/livez").then(async (r) => process.stdout.write(await r.text()))`;
  const { stdout } = await runCommand(process.execPath, ["-e", script], { ...fleet.env, NODE_EXTRA_CA_CERTS: ca });
  expect(stdout).toBe('{"status":"ok","cluster":"iad"}');
});

test("a renewed certificate is served without a restart", async () => {
  const { port } = new URL(url);
  const served = async (): Promise<string> =>
    new Promise((resolve, reject) => {
      const socket = connect({ host: named.address, port: Number(port), ca: readFileSync(ca, "utf8") }, () => {
        resolve(socket.getPeerCertificate().fingerprint256);
        socket.destroy();
      });
      socket.once("error", reject);
    });
  const before = await served();
  const { tlsDir: dir } = named;
  const issued = await runPatina(["tls", "issue", "--ca", fleet.authority("iad"), "--out", dir, "--renew"]);
  expect(issued.status).toBe(0);
  await until("another certificate is served", async () => (await served()) !== before);
});

test("Prometheus scrapes it with a token", needs("prometheus"), async () => {
  const created = await fleet.patina("token", "create", "--region", "iad", "--right", "read", "--name", "prometheus");
  const [file, port] = [join(home, "prometheus.yml"), await freePorts(1)];
  const target = `${named.ip}:${new URL(url).port}`;
  writeFileSync(
    file,
    `scrape_configs:
  - job_name: patina
    scheme: https
    scrape_interval: 1s
    authorization: { credentials: ${created.stdout.trim()} }
    tls_config: { ca_file: ${ca}, server_name: ${named.address} }
    static_configs: [{ targets: ["${target}"] }]
`,
  );
  const options = [
    `--config.file=${file}`,
    `--storage.tsdb.path=${home}/tsdb`,
    `--web.listen-address=127.0.0.1:${port}`,
  ];
  const prometheus = spawn("prometheus", options, { stdio: "ignore" });
  try {
    await until("the target is up", async () => {
      const answer = await fetch(`http://127.0.0.1:${port}/api/v1/query?query=patina_synced`).catch(() => undefined);
      return answer !== undefined && /"value":\[[\d.]+,"1"\]/.test(await answer.text());
    });
  } finally {
    const ended = once(prometheus, "exit");
    prometheus.kill();
    await ended;
  }
});

/** The text of a page, as Chromium shows it. */
async function browse(address: string): Promise<string> {
  const offline = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"];
  const quiet = ["--headless", "--disable-gpu", "--no-first-run", "--virtual-time-budget=5000", ...offline];
  const asRoot = process.getuid?.() === 0 ? ["--no-sandbox"] : []; // Chromium does not start as root otherwise.
  const names = `--host-resolver-rules=MAP ${named.address} ${named.ip}`;
  const options = [...quiet, names, ...asRoot, `--user-data-dir=${join(home, "profile")}`, "--dump-dom", address];
  return (await runCommand("chromium", options, { HOME: home })).stdout;
}

test("a browser accepts it", needs("chromium", "certutil"), async () => {
  const store = `sql:${join(home, ".pki/nssdb")}`;
  mkdirSync(join(home, ".pki/nssdb"), { recursive: true });
  execFileSync("certutil", ["-d", store, "-N", "--empty-password"]);
  execFileSync("certutil", ["-d", store, "-A", "-t", "C,,", "-n", "patina", "-i", ca]);
  expect(await browse(`${url}/livez`)).toContain('{"status":"ok","cluster":"iad"}');
});

test("a page of another site cannot write through the browser", needs("chromium"), async () => {
  // This agent gives every program of this machine the right to write.
  await fleet.host("iad-1").restart(NO_CREDENTIALS);
  const api = withoutTls(fleet.host("iad-1").api);
  const write = JSON.stringify(JSON.stringify(["INSERT INTO machines (id, app) VALUES ('evil', 'evil')"]));
  const page = `<p id=p></p><script>
    fetch("${api}/v1/transactions", { method: "POST", mode: "no-cors", body: ${write} })
      .then(() => "sent", String).then((said) => { p.textContent = said; })</script>`;
  const site = createServer((_request, response) => response.setHeader("content-type", "text/html").end(page));
  await once(site.listen(0, "127.0.0.1"), "listening");
  try {
    expect(await browse(`http://localhost:${(site.address() as AddressInfo).port}/`)).toContain(">sent</p>");
  } finally {
    site.closeAllConnections();
    site.close();
  }
  const { rows } = await fleet.client("iad-1").query("SELECT count(*) FROM machines WHERE id = 'evil'");
  expect(rows).toEqual([[0]]);
  expect(await fleet.client("iad-1").text("/metrics")).toMatch(/patina_api_refused_total\{code="origin-refused"\} 1/);
});
