/**
 * Checks the files in infra/ without the machines that use them: they parse, every key is explained, and every path and command
 * exists.
 */
import { execFileSync, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { needs } from "@patina/base/testing";
import { parse as parseToml, type TomlTable } from "smol-toml";
import { describe, expect, test } from "vitest";

const root = fileURLToPath(new URL("../..", import.meta.url));
const read = (path: string): string => readFileSync(join(root, path), "utf8");
const filesIn = (directory: string, ending: string): string[] =>
  readdirSync(join(root, directory))
    .filter((name) => name.endsWith(ending))
    .map((name) => `${directory}/${name}`);

const examples = filesIn("infra/config", ".toml");
const units = filesIn("infra/systemd", ".service");
const compose = read("infra/compose/compose.yaml");
const dockerfile = read("infra/images/Dockerfile");

describe("configuration", () => {
  test("explains every key of the examples with a comment above it", () => {
    for (const path of examples) {
      const lines = read(path).split("\n");
      const bare = lines.filter((line, i) => /^\w+ *=/.test(line) && !lines[i - 1]?.startsWith("#"));
      expect(bare, path).toEqual([]);
    }
  });

  test("uses only explained keys in the compose files", () => {
    const explained = new Set(examples.flatMap((path) => keysOf(parseToml(read(path)))));
    for (const path of filesIn("infra/compose", ".toml")) {
      expect(
        keysOf(parseToml(read(path))).filter((key) => !explained.has(key)),
        path,
      ).toEqual([]);
    }
    for (const [, name = ""] of compose.matchAll(/PATINA__(\w+):/g)) {
      expect(explained).toContain(name.toLowerCase().replaceAll("__", "."));
    }
  });
});

describe("compose", () => {
  const services = [...compose.matchAll(/^ {2}([a-z]+-\d):\n((?: {4}.*\n)+)/gm)].map(([, name = "", body = ""]) => ({
    name,
    body,
    cluster: name.replace(/-\d$/, ""),
  }));

  test("runs two regions of three agents, and two global agents", () => {
    const count = (cluster: string): number => services.filter((service) => service.cluster === cluster).length;
    expect([count("iad"), count("fra"), count("global")]).toEqual([3, 3, 2]);
  });

  test("gives each agent its own name, data, network and its cluster's configuration", () => {
    for (const { name, body, cluster } of services) {
      expect(body).toContain(`PATINA__GOSSIP__ADVERTISE: ${name}:7946`);
      expect(body).toContain(`PATINA__API__ADVERTISE: http://${name}:8080`);
      expect(body).toContain(`- ${name}:/var/lib/patina\n`);
      expect(body).toContain(`- ./${cluster}.toml:/etc/patina/patina.toml:ro`);
      expect(body).toContain(`${cluster === "global" ? "global" : "regional"}/bundle/main.js`);
      expect(body).toMatch(cluster === "global" ? /networks: \[global, iad, fra\]/ : `networks: [${cluster}]`);
      expect(existsSync(join(root, `infra/compose/${cluster}.toml`))).toBe(true);
      expect(compose).toMatch(new RegExp(`^volumes:\\n(.*\\n)* {2}${name}:$`, "m"));
    }
  });

  test("gives each agent its own certificate and no other", () => {
    const made = mkdtempSync(join(tmpdir(), "patina-compose-tls-"));
    try {
      execFileSync("sh", ["infra/compose/certificates.sh", made], { cwd: root, stdio: "pipe" });
      for (const { name, body, cluster } of services) {
        expect(body).toContain(`- tls-${name}:/etc/patina/tls:ro\n`);
        expect(body.match(/- tls-/g)).toHaveLength(1);
        expect(compose).toContain(`- tls-${name}:/tls/${name}\n`);
        const { gossip } = parseToml(read(`infra/compose/${cluster}.toml`)) as { gossip: TomlTable };
        const files = [gossip["keyring"], ...Object.values(gossip["tls"] as TomlTable)].map(String);
        for (const file of files)
          expect(existsSync(file.replace("/etc/patina/tls", join(made, name))), file).toBe(true);
      }
    } finally {
      rmSync(made, { recursive: true });
    }
  });

  test("names only agents that it runs", () => {
    const names = new Set(services.map(({ name }) => name));
    const named = filesIn("infra/compose", ".toml").flatMap(
      (path) => read(path).match(/\b(iad|fra|global)-\d\b/g) ?? [],
    );
    expect(named.length).toBeGreaterThan(0);
    expect(named.filter((name) => !names.has(name))).toEqual([]);
  });
});

describe("infra names only things that exist", () => {
  test("programs", () => {
    const all = [compose, dockerfile, ...units.map(read)].join("\n");
    const programs = new Set(all.match(/\b(regional|global)\/bundle\/main\.js/g) ?? []);
    expect(programs.size).toBe(2);
    for (const program of programs) {
      const source = program.replace("/bundle/", "/src/").replace(/\.js$/, ".ts");
      expect(existsSync(join(root, source)), source).toBe(true);
    }
  });

  test("the image's Node, which the release check stands in for", () => {
    const [, release] = /^ARG BASE=.*node:([\d.]+)-bookworm/m.exec(dockerfile) ?? [];
    expect(read("ops/dev/release/nodes.mjs")).toContain(`version: "${release}"`);
    expect(read("ops/guide/operate/install.md")).toContain(`--node node-v${release}-linux-x64`);
  });

  test("files and npm scripts", () => {
    const text = [compose, dockerfile, ...units.map(read), ...examples.map(read)].join("\n");
    for (const path of new Set(text.match(/\binfra\/[\w./-]*\w/g) ?? [])) {
      expect(existsSync(join(root, path)), path).toBe(true);
    }
    const { scripts } = JSON.parse(read("package.json")) as { scripts: Record<string, string> };
    for (const [, script = ""] of dockerfile.matchAll(/npm run (\w+)/g)) expect(scripts).toHaveProperty(script);
  });

  test("the directories of the image match its configuration", () => {
    for (const directory of ["/var/lib/patina", "/var/lib/patina-checkpoints"]) {
      expect(dockerfile).toMatch(new RegExp(`chown node:node .*${directory}( |\\n)`));
    }
  });
});

describe("systemd units", () => {
  test("take all arguments from their own names", () => {
    expect(units).toEqual(
      ["drain@", "global", "regional@", "register@"].map((it) => `infra/systemd/patina-${it}.service`),
    );
    expect(read("infra/systemd/patina-regional@.service")).toContain("--config /etc/patina/%i.toml");
    expect(read("infra/systemd/patina-global.service")).not.toContain("%i");
  });

  test("drain before anything else stops, and only at a shutdown", () => {
    const drain = read("infra/systemd/patina-drain@.service");
    expect([...drain.matchAll(/^After=(.*)/gm)].flatMap(([, names = ""]) => names.split(" "))).toEqual(
      expect.arrayContaining(["patina-regional@%i.service", "patina-register@%i.service", "multi-user.target"]),
    );
    expect(drain).not.toMatch(/^(Requires|Requisite|PartOf|BindsTo)=/m);
  });

  test("keep rootless containers and those of `podman run` until the drain has ended", needs("systemd-analyze"), () => {
    const names = ["patina-drain@iad.service", "user@1000.service"];
    const { stdout } = spawnSync("systemd-analyze", ["verify", "--man=no", ...names], {
      encoding: "utf8",
      env: { ...process.env, SYSTEMD_LOG_LEVEL: "debug", SYSTEMD_UNIT_PATH: `${join(root, "infra/systemd")}:` },
      maxBuffer: 1 << 26,
    });
    const [drain, user] = names.map((name) => stdout.split("-> Unit ").find((unit) => unit.startsWith(`${name}:`)));
    const order = String.raw`Before: system-patina\x2ddrain.slice`;
    expect(drain).toContain(order.replace("Before", "After"));
    expect(user).toContain(order);
    // A scope exists only while systemd runs, so its drop-in is compared with the other.
    expect(read("infra/systemd/scope.d/patina-drain.conf")).toContain(order.replace(": ", "="));
  });

  test("pass systemd's verification, and hold up no boot", needs("systemd-analyze"), () => {
    const directory = mkdtempSync(join(tmpdir(), "patina-units-"));
    try {
      const paths = units.map((path) => {
        // The verifier needs the program to exist, so this Node replaces it.
        const copy = join(directory, path.split("/").at(-1) ?? "").replace("@.", "@iad.");
        writeFileSync(copy, read(path).replaceAll("/usr/bin/node", process.execPath));
        return copy;
      });
      // As after `systemctl enable`, so that it finds a cycle in the order of the boot.
      const wants = join(directory, "multi-user.target.wants");
      mkdirSync(wants);
      for (const path of paths) symlinkSync(path, join(wants, basename(path)));
      // It exits with 0 on an unknown directive, and reports it on stderr.
      const { stderr, status } = spawnSync("systemd-analyze", ["verify", "--man=no", ...paths, "multi-user.target"], {
        encoding: "utf8",
      });
      // The target also brings in this machine's own units, whose faults do not count.
      expect(stderr.split("\n").filter((line) => /patina|cycle/.test(line))).toEqual([]);
      expect(status, stderr).toBe(0);

      // At this level it prints every unit with all of its orders, also the implicit ones.
      const { stdout } = spawnSync("systemd-analyze", ["verify", "--man=no", ...paths, "multi-user.target"], {
        encoding: "utf8",
        env: { ...process.env, SYSTEMD_LOG_LEVEL: "debug" },
        maxBuffer: 1 << 26,
      });
      const target = stdout.split("-> Unit ").find((unit) => unit.startsWith("multi-user.target:")) ?? "";
      expect(target).toContain("Wants: patina-regional@iad.service");
      expect(target).not.toContain("After: patina-");
    } finally {
      rmSync(directory, { recursive: true });
    }
  });
});

test("shell scripts are executable and valid", () => {
  for (const path of [".ci/run", "ops/dev/debian-packages.sh", "infra/compose/certificates.sh"]) {
    expect(spawnSync("bash", ["-n", join(root, path)], { encoding: "utf8" })).toMatchObject({ status: 0, stderr: "" });
    expect(spawnSync("test", ["-x", join(root, path)]).status, path).toBe(0);
  }
});

function keysOf(table: TomlTable, prefix = ""): string[] {
  return Object.entries(table).flatMap(([key, value]) =>
    typeof value === "object" && value !== null && !Array.isArray(value)
      ? keysOf(value as TomlTable, `${prefix}${key}.`)
      : [prefix + key],
  );
}
