/** Runs the tour and the release's tests on a Linux that lacks what macOS lacks. The programs that remain are still GNU's, apart from tar if `bsdtar` is installed. */
import { existsSync, mkdirSync, symlinkSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { RELEASE_TESTS, root, run, say } from "./run.mjs";

/** A Mac has these. If one were left out here, its tests would be skipped in the simulation, and yet run on a Mac. */
const PROGRAMS = [
  "bash cat chown cp curl dig env git gzip id install jq ls mkdir mktemp nice node npm openssl",
  "pgrep pkill ps rm script sed sh sqlite3 stat tar tee test zsh",
].join(" ");
/** Paths of sockets are short, and a Mac's directory for temporary files takes half of that. It also lies behind a link. */
const TMPDIR_CHARACTERS = 49;
const ONE_ADDRESS =
  'ip link set lo up && ip address del 127.0.0.1/8 dev lo && ip address add 127.0.0.1/32 dev lo && exec "$@"';

export function tryLikeMacos(dir) {
  const [bin, real, tmp] = [
    join(dir, "bin"),
    join(dir, "private".padEnd(TMPDIR_CHARACTERS + 7 - dir.length, "x")),
    join(dir, "T".padEnd(TMPDIR_CHARACTERS - dir.length - 1, "x")),
  ];
  for (const path of [bin, real]) mkdirSync(path);
  symlinkSync(real, tmp);
  for (const program of PROGRAMS.split(" ")) {
    const found = (program === "tar" ? pathOf("bsdtar") : undefined) ?? pathOf(program);
    if (found !== undefined) symlinkSync(found, join(bin, program));
  }
  const preload = fileURLToPath(new URL("like-macos.cjs", import.meta.url));
  const env = [`PATH=${bin}`, `TMPDIR=${tmp}`, `NODE_OPTIONS=--require=${preload}`, "NO_COLOR=1"];
  const like = (...args) => run("unshare", ["--net", "sh", "-c", ONE_ADDRESS, "sh", "env", ...env, "node", ...args]);
  like(join(root, "ops/cli/bin/patina.js"), "tour");
  const printed = like(...RELEASE_TESTS);
  say(`ok   the tour and the tests, as on macOS: ${printed.split("\n").at(-1)}`);
}

function pathOf(program) {
  const paths = (process.env["PATH"] ?? "").split(delimiter).map((dir) => join(dir, program));
  return paths.find((path) => existsSync(path));
}
