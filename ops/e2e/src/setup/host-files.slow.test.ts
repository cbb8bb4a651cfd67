/** The operator's directory and the files of machines, without starting an agent. fleet-life.network.proof.test.ts starts nine. */
import { X509Certificate } from "node:crypto";
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { home, PROGRAMS, unitsOf } from "@patina/provisioning";
import { YOUNG_HEAP_FLAG } from "@patina/system";
import { type CommandResult, outputOf, runPatina } from "@patina/testkit";
import { afterAll, expect, test } from "vitest";

const dir = mkdtempSync(join(tmpdir(), "patina-machines-"));
afterAll(() => rmSync(dir, { recursive: true }));

const fleet = join(dir, "patina-fleet");
const patina = async (...args: readonly string[]): Promise<CommandResult> =>
  runPatina(args, { PATINA_FLEET_DIR: fleet });
const places = ["--etc", join(dir, "etc"), "--data", join(dir, "data"), "--no-start"];
const file = join(dir, "a.machine");

test("a host gets its files, keeps its node, and its configuration is replaced until somebody changes it", async () => {
  expect((await patina("fleet", "init", "--region", "iad")).status).toBe(0);
  expect(
    (await patina("fleet", "add", "g", "--global", "--address", "127.0.0.2", "--out", join(dir, "g"))).status,
  ).toBe(0);
  const add = async (): Promise<number> =>
    (await patina("fleet", "add", "a", "--region", "iad", "--address", "127.0.0.1", "--out", file)).status;
  expect(await add()).toBe(0);
  expect(statSync(file).mode & 0o077).toBe(0);
  const first = await patina("join", file, ...places, "--register", "--docker  --consul");
  expect([first.status, first.stderr]).toEqual([0, expect.stringContaining("is good")]);
  const config = join(dir, "etc/iad.toml");
  expect(readFileSync(config, "utf8")).toContain('apis = [ "https://127.0.0.2:8080" ]');
  expect(existsSync(join(dir, "etc/tls/routers/global.crt"))).toBe(true);
  const certificate = readFileSync(join(dir, "etc/tls/iad/member.crt"), "utf8");

  expect(
    (await patina("fleet", "add", "h", "--global", "--address", "127.0.0.3", "--out", join(dir, "h"))).status,
  ).toBe(0);
  expect(await add()).toBe(0);
  expect((await patina("join", file, ...places)).status).toBe(0);
  expect(readFileSync(config, "utf8")).toContain("127.0.0.3");
  expect(readFileSync(join(dir, "etc/tls/iad/member.crt"), "utf8")).toBe(certificate);

  appendFileSync(config, '[log]\nlevel = "debug"\n');
  await outputOf(patina("fleet", "add", "i", "--global", "--address", "127.0.0.4", "--out", join(dir, "i")));
  expect(await add()).toBe(0);
  const last = await patina("join", file, ...places);
  expect([last.status, last.stderr]).toEqual([0, expect.stringContaining("was changed by hand")]);
  expect(readFileSync(config, "utf8")).toMatch(/127\.0\.0\.3[^]*level = "debug"/);
  expect(readFileSync(config, "utf8")).not.toContain("127.0.0.4");
  expect(readFileSync(join(dir, "etc/iad.register.env"), "utf8")).toBe(
    'REGISTER_FLAGS="--docker --consul --compose-names project"\n',
  );
});

test("mistakes are named, and change nothing", async () => {
  const before = readFileSync(join(fleet, "fleet.json"), "utf8");
  const cases: readonly (readonly [readonly string[], number, string])[] = [
    [["fleet", "init", "--region", "IAD"], 2, "lower-case"],
    [["fleet", "init", "--region", "global"], 2, "cannot be a region's name"],
    [["fleet", "add", "x", "--region", "fra", "--address", "127.0.0.9"], 3, "patina region add --region fra"],
    [["fleet", "add", "x", "--region", "iad", "--address", "127.0.0.1"], 2, "has the address"],
    [["fleet", "add", "x", "--region", "iad", "--address", "http://a:1"], 2, "without a port"],
    [["fleet", "add", "a/b", "--region", "iad", "--address", "127.0.0.9"], 2, "letters, digits"],
    [["fleet", "list", "--dir", join(dir, "none")], 5, "patina fleet init"],
    [["join", file, ...places, "--register", "--dokcer"], 2, "unknown option '--dokcer'"],
    [["join", join(dir, "g"), ...places, "--register", "--docker"], 2, "a router has no services"],
    [["join", join(dir, "none")], 1, "patina fleet add"],
    [["join", join(fleet, "authorities/iad/keyring.json")], 1, "is not a join bundle"],
  ];
  for (const [args, status, text] of cases) {
    const result = await patina(...args);
    expect([args, result.status, result.stderr]).toEqual([args, status, expect.stringContaining(text)]);
  }
  expect(readFileSync(join(fleet, "fleet.json"), "utf8")).toBe(before);
});

test("local settings and the unit's environment count, and survive a join", async () => {
  const [own, etc] = [["--dir", join(dir, "own-fleet")], join(dir, "own-etc")];
  const router = join(dir, "router.machine");
  const joinRouter = async (): Promise<CommandResult> =>
    patina("join", router, "--etc", etc, "--data", join(dir, "own-data"), "--no-start");
  await outputOf(patina("fleet", "init", "--region", "iad", ...own));
  await outputOf(
    patina("fleet", "add", "g", "--global", "--address", "127.0.0.2", "--days", "3000", "--out", router, ...own),
  );
  await outputOf(joinRouter());
  const { validTo } = new X509Certificate(readFileSync(join(etc, "tls/global/member.crt")));
  expect(Math.round((Date.parse(validTo) - Date.now()) / 86_400_000)).toBe(3000);

  writeFileSync(join(etc, "global.local.toml"), '[log]\nlevel = "loud"\n');
  expect(await joinRouter()).toMatchObject({
    status: 78,
    stderr: expect.stringContaining("global.local.toml:2: log.level"),
  });
  writeFileSync(join(etc, "global.env"), '# For the unit.\nPATINA__LOG__LEVEL="debug"\n');
  expect(await joinRouter()).toMatchObject({ status: 0, stderr: expect.not.stringContaining("changed by hand") });
  // The unit would not get this variable, so the check must not either.
  writeFileSync(join(etc, "global.env"), "# For the unit.\nexport PATINA__LOG__LEVEL=debug\n");
  expect(await joinRouter()).toMatchObject({ status: 78, stderr: expect.stringContaining('global.env:2: "export"') });
});

test("the image limits an agent's heap as the units do", () => {
  expect(readFileSync(join(home, "infra/images/Dockerfile"), "utf8")).toContain(`"node", "${YOUNG_HEAP_FLAG}"]`);
});

test("the units run the programs of this installation", () => {
  for (const [cluster, service] of [
    ["iad", "patina-regional@iad"],
    ["global", "patina-global"],
  ] as const) {
    const [unit] = unitsOf(cluster, { isNew: false, registrar: "none" });
    const program = PROGRAMS[cluster === "global" ? "global" : "regional"];
    expect([unit.service, unit.text]).toEqual([
      service,
      expect.stringContaining(`ExecStart=${process.execPath} ${YOUNG_HEAP_FLAG} ${program} --config`),
    ]);
    expect(unit.text).toContain(`WorkingDirectory=${home}\n`);
    expect(unit.text).not.toContain("/opt/patina");
  }
});

test("a worker gets its drain, which no join restarts, and a registrar if it has flags for one", () => {
  const units = unitsOf("iad", { isNew: true, registrar: "same" });
  expect(units.map(({ start }) => start.join(" "))).toEqual([
    "restart patina-regional@iad",
    "start patina-register@iad",
    "start --no-block patina-drain@iad",
  ]);
  expect(units[2]?.text).toContain(
    `ExecStopPost=-${process.execPath} ${home}/ops/cli/bin/patina.js workers drain --agent unix:`,
  );
  expect(unitsOf("iad", { isNew: false, registrar: "none" })).toHaveLength(2);
  expect(unitsOf("global", { isNew: false, registrar: "none" })).toHaveLength(1);
});

test("a region is added to a fleet that exists", async () => {
  const own = ["--dir", join(dir, "growing")];
  const regions = (): unknown =>
    (JSON.parse(readFileSync(join(dir, "growing/fleet.json"), "utf8")) as { regions: unknown }).regions;
  expect((await patina("region", "add", "--region", "syd", ...own)).stderr).toContain("fleet-unknown");
  await outputOf(patina("fleet", "init", "--region", "iad", "--region", "fra", ...own));
  await outputOf(patina("region", "add", "--region", "syd", ...own));
  expect(regions()).toEqual(["iad", "fra", "syd"]);
});
