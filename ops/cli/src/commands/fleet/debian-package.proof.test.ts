/** Installs a small package that needs libatomic1 on real Debian hosts, which lack that library in different ways. */
import { needsSystemdHosts, type SystemdHost, SystemdHosts } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { fetchDependenciesScript, installStep } from "./debian-package.ts";

const PACK = String.raw`pack() {
  mkdir -p "$1-$2/DEBIAN"
  printf 'Package: %s\nVersion: 1\nArchitecture: %s\nMaintainer: Patina\nDescription: Test\n%s\n' "$@" >"$1-$2/DEBIAN/control"
  chmod -R u=rwX,go=rX "$1-$2" && dpkg-deb --build "$1-$2" "$1-$2.deb" >/dev/null
}`;
const STATES_OF = `dpkg-query --show --showformat '\${db:Status-Status} '`;
const LIBRARY = "/var/cache/apt/archives/libatomic1_*.deb";

async function bareHost(): Promise<SystemdHost> {
  const hosts = await SystemdHosts.start(["iad-1"], { isBare: true });
  onTestFinished(async () => hosts.stop());
  return hosts.host("iad-1");
}

async function run(host: SystemdHost, script: string): Promise<string> {
  return host.run("cat >script.sh && sh -e script.sh <patina-all.deb", { input: script });
}

test.each([
  ["a new host", "true"],
  ["a host on which dpkg has refused the package", "! dpkg --install patina-all.deb"],
  ["a host that lost power before it unpacked anything", "touch /var/lib/dpkg/updates/0000"],
  ["a host that lost power later", `dpkg --unpack ${LIBRARY} patina-all.deb && touch /var/lib/dpkg/updates/0000`],
])("the package and its library are installed on %s", needsSystemdHosts(), async (_, damage) => {
  const host = await bareHost();
  const packed = await host.run(`${PACK}; pack patina all 'Depends: libatomic1 (>= 4), passwd'; base64 patina-all.deb`);
  await host.run(damage);
  expect(await run(host, `deb=patina-all.deb; ${fetchDependenciesScript()}; echo $missing`)).toBe("libatomic1\n");
  expect(await host.run(`${STATES_OF} libatomic1 || true`)).not.toBe("installed ");

  await run(host, installStep(Buffer.from(packed, "base64"), { replacesAny: true }).script);
  const states = await host.run(`${STATES_OF} libatomic1 patina`);
  expect(states).toBe("installed installed ");
});

test("only a library of the host's own architecture counts", needsSystemdHosts(), async () => {
  const host = await bareHost();
  await host.run(`${PACK}; own=$(dpkg --print-architecture); dpkg --add-architecture i386
    pack libboth $own 'Multi-Arch: same'; pack libboth i386 'Multi-Arch: same'; dpkg --install libboth-*.deb
    pack patina all 'Depends: libboth, libatomic1'`);
  expect(await run(host, `deb=patina-all.deb; ${fetchDependenciesScript()}; echo $missing`)).toBe("libatomic1\n");
});
