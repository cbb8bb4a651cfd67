/**
 * The fleet of the first steps, with enrolled hosts, through five years that TLS sees too. Its operator runs only `patina status` and what
 * that advises. Each skip lands twenty days before the next end, as if the operator had looked all the time.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { expiryOf, memberNameOf } from "@patina/security";
import { type CommandLine, type Host, needsRealNetwork, outputOf, SteadyRequests, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { AsPrinted } from "../testing/as-printed.ts";
import { certificateOf } from "../testing/enrolling.ts";
import { FIRST_HOSTS, followFirstSteps } from "../testing/first-steps.ts";

const DAY_MS = 86_400_000;
const WITHIN_MS = 180_000;
const IAD = ["--region", "iad"];
/** Tokens and the person's certificate begin with 90 days, and then get a year each time. */
const SKIPS_DAYS = [70, 345, 345, 345, 345, 345];
const LAST_DAYS = 5 * 365 + 2 - SKIPS_DAYS.reduce((sum, days) => sum + days);
/** A program that asks a router over a new HTTPS connection, so that TLS judges the certificate each time. */
const ASK = `require("node:https").get(process.argv[1], { ca: require("node:fs").readFileSync(process.argv[2]),
  headers: { authorization: "Bearer " + process.argv[3] } }, (answer) => console.log(answer.resume().statusCode))`;

const PERSON = "tls client --ca patina-fleet/authorities/iad --name alice --right read --out alice".split(" ");

let site: AsPrinted;

/** Does what the warnings say until none about an end is left. Returns the kinds of credential that they named. */
async function followWarnings(expected: number): Promise<string[]> {
  const followed = new Map<string, string>();
  let said = "";
  const look = async (): Promise<boolean> => {
    said = (await site.attempt("status")).stdout;
    for (const [, kind = "", command = ""] of said.matchAll(
      /the (token|join token) [^`]*`patina (token extend [^`]+)`/g,
    )) {
      if (!followed.has(command)) await site.patina(...command.split(" "), "--expires", "365d");
      followed.set(command, kind);
    }
    if (said.includes("`patina tls client --help`") && !followed.has("person")) {
      await site.patina(...PERSON, "--days", "365");
      await askAsPerson();
      followed.set("person", "certificate");
    }
    return followed.size >= expected && said.includes("agents ready") && !/expire/.test(said);
  };
  await until(() => `the warnings are followed: ${said}`, look, WITHIN_MS);
  return [...followed.values()].toSorted();
}

async function isReady({ ip }: Host): Promise<boolean> {
  return (await fetch(`http://${ip}:8080/readyz`).catch(() => undefined))?.ok === true;
}

async function untilRenewed(host: Host): Promise<void> {
  const isRenewed = async (): Promise<boolean> =>
    expiryOf(certificateOf(host)) > site.fleet.nowMs() + 29 * DAY_MS && (await isReady(host));
  await until(() => `${host.name} has renewed: ${host.lastWords()}`, isRenewed, WITHIN_MS);
}

/** Her certificate is for one region, so a file names its agent. */
async function askAsPerson(): Promise<void> {
  const file = join(site.home, "iad.json");
  const regions = { iad: [{ name: "iad-1", api: "https://iad-1.internal:8080" }] };
  writeFileSync(file, JSON.stringify({ regions, global: [] }));
  const env = { PATINA_IDENTITY: join(site.home, "alice") };
  await outputOf(site.fleet.host("iad-1").run([...site.program, "query", ...IAD, "SELECT 1", "--fleet", file], env));
}

async function askAsProgram(token: string): Promise<void> {
  const ca = join(site.home, "patina-fleet/authorities/global/ca.crt");
  const url = "https://iad-1.internal:8081/v1/apps/hello/endpoints";
  expect(await outputOf(site.fleet.host("iad-1").run([process.execPath, "-e", ASK, url, ca, token]))).toBe("200\n");
}

function bootLine(host: Host, token: string): CommandLine {
  return site.on(host, ...site.program, "join", "https://iad-8.internal:8080", "--token", token, "--name", host.name);
}

const OPTIONS = { ...needsRealNetwork("haproxy", "curl"), timeout: 1_500_000 };

test("five years pass without a login and without a failed request", OPTIONS, async () => {
  site = await AsPrinted.start({ ...FIRST_HOSTS, iad: 8 });
  const { fleet } = site;
  const [proxy, steady, latecomer] = [fleet.host("iad-1"), fleet.host("iad-7"), fleet.host("iad-6")];
  const [sleeper, revoked] = [fleet.host("iad-4"), fleet.host("iad-5")];
  Object.assign(site.env, proxy.env); // The operator's computer has the hosts' time.
  await followFirstSteps(site);
  // The fleet's directory does not list enrolled hosts.
  site.env["PATINA_IDENTITY"] = join(site.home, "patina-fleet/operator");
  await site.patina("context", "prod", "https://iad-1.internal:8081");
  await site.deliver(await site.patina("fleet", "add", "iad-8", ...IAD, "--address", "iad-8.internal", "--signer"));
  const joinToken = (await site.patina("fleet", "token", ...IAD)).trim();
  const briefToken = (await site.patina("fleet", "token", ...IAD, "--expires", "1h")).trim();
  for (const host of [steady, sleeper, revoked]) await site.startAgent(host, bootLine(host, joinToken));
  const token = (await site.patina("token", "create", "--global", "--right", "discover", "--name", "proxy")).trim();
  await site.patina(...PERSON);
  await site.eventually(["status"], /iad +7 of 7/);
  for (const host of [sleeper, revoked]) await host.stop();
  const { node: revokedNode } = must(memberNameOf(certificateOf(revoked)), "a member");
  await site.patina("workers", "remove", revokedNode, "--revoke", "--force", "--keep-rows", ...IAD);
  const requests = new SteadyRequests({ url: `http://${proxy.ip}:8000/`, headers: { host: "hello" } }, undefined, 100);
  onTestFinished(async () => requests.stop());

  for (const days of SKIPS_DAYS) {
    await fleet.skipWithTls({ hours: days * 24 });
    await askAsProgram(token);
    await askAsPerson();
    await untilRenewed(steady);
    expect(await followWarnings(3)).toEqual(["certificate", "join token", "token"]);
  }
  await fleet.skipWithTls({ hours: LAST_DAYS * 24 });
  await untilRenewed(steady);

  // Both come with their keys alone: one boots with a token that has long expired, and the other as under its unit.
  sleeper.command = bootLine(sleeper, briefToken);
  revoked.command = site.on(revoked, ...site.program, "agent", "--config", "/etc/patina/iad.toml");
  for (const host of [sleeper, revoked]) host.launch();
  await untilRenewed(sleeper);
  const isRefused = (): boolean => /was revoked.*no signer has renewed/.test(revoked.log());
  await until(() => `the revoked host is refused: ${revoked.lastWords()}`, isRefused, WITHIN_MS);
  expect([expiryOf(certificateOf(revoked)) < fleet.nowMs(), await isReady(revoked)]).toEqual([true, false]);
  await revoked.stop();
  await site.startAgent(latecomer, bootLine(latecomer, joinToken));
  await site.eventually(["status"], /iad +7 of 7/);
  await site.patina("checkpoint", "create", "--region", "fra");
  const restored = await site.patina(
    "region",
    "restore",
    "--region",
    "fra",
    "--from",
    "latest",
    "--dry-run",
    "-o",
    "json",
  );
  expect(restored).toMatch(/"rows": *\{[^}]*"machines": *1\b/);
  await askAsProgram(token);
  await requests.stop();
  expect([requests.failures, requests.answered > 0]).toEqual([[], true]);
  expect(fleet.hosts().flatMap(({ failures }) => failures)).toEqual([]);
});
