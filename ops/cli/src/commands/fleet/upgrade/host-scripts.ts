/**
 * The scripts that `patina fleet upgrade` runs on a host, each with the parser of its output. They rely only on systemd,
 * dpkg and released commands, because the host may have an earlier release, or a broken one.
 */
import { GLOBAL_CLUSTER } from "@patina/operator";
import { ANONYMOUS_CLIENTS, agentServiceOf, DEFAULT_DIRECTORIES } from "@patina/provisioning";
import { z } from "zod";
import {
  type DebianPackage,
  fetchDependenciesScript,
  receiveScript,
  temporaryDirScript,
  versionOf,
} from "../debian-package.ts";
import { quoted, type Step } from "../ssh.ts";
import type { HostState, Role, UnitState } from "./plan.ts";

const HOME = "/usr/lib/patina";
const SHORT_STEP_MS = 60_000;
/** This allows for sending the package over a slow link. */
export const PACKAGE_STEP_MS = 900_000;
const CHECK_SECONDS = 120;
/** Linux counts a process's start time in hundredths of a second. */
const TICK_MS = 10;

export function serviceOf(cluster: string, role: Role): string {
  return role === "agent" ? agentServiceOf(cluster) : `patina-register@${cluster}.service`;
}

/** Prints lines of the form `agent.ActiveState=active`. */
export function inspectStep(cluster: string): Step {
  const script = `ticks() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d ' ' -f 20; }
unit() {
  state=$(systemctl show -p UnitFileState -p ActiveState -p NRestarts -p MainPID "$2") || exit
  echo "$state" | sed "s/^/$1./"
  pid=$(echo "$state" | sed -n s/^MainPID=//p)
  echo "$1.program=$(readlink "/proc/$pid/exe")"
  echo "$1.started=$(ticks "$pid")"
}
dpkg-query --show --showformat 'status=\${db:Status-Status}\\nwant=\${db:Status-Want}\\nversion=\${Version}\\narchitecture=\${Architecture}\\n' patina 2>/dev/null || exit 0
[ -d /run/systemd/system ] || exit 0
echo "build=$(dpkg-query --control-show patina md5sums 2>/dev/null | sha256sum | cut -d ' ' -f 1)"
echo "program=$(readlink -f ${HOME}/current)/node"
unit agent ${quoted(serviceOf(cluster, "agent"))}
${cluster === GLOBAL_CLUSTER ? "" : `unit registrar ${quoted(serviceOf(cluster, "registrar"))}`}
echo "now=$(ticks self)"`;
  return { what: "inspecting the host", script, withinMs: SHORT_STEP_MS };
}

export function hostStateIn(output: string): HostState {
  const fields = new Map([...output.matchAll(/^([\w.]+)=(.*)$/gm)].map(([, key, value]) => [key, value]));
  const field = (key: string): string => fields.get(key) ?? "";
  const unit = (role: Role): UnitState => {
    const [state, program, started] = ["ActiveState", "program", "started"].map((key) => field(`${role}.${key}`));
    const ageMs = (Number(field("now")) - Number(started)) * TICK_MS;
    const isStopped = state === "" || state === "inactive" || state === "failed";
    return {
      isEnabled: field(`${role}.UnitFileState`).startsWith("enabled"),
      activity: isStopped ? "stopped" : state === "active" ? "active" : "changing",
      process:
        program === "" || started === "" ? undefined : { isOfInstalledPackage: program === field("program"), ageMs },
      restarts: Number(field(`${role}.NRestarts`)),
    };
  };
  const version = versionOf(field("version"));
  const isAbsent = version === undefined || !fields.has("now") || field("status") === "config-files";
  const build = field("status") === "installed" ? field("build") : undefined;
  return {
    installed: isAbsent ? undefined : { version, architecture: field("architecture"), build },
    isHeld: field("want") === "hold",
    agent: unit("agent"),
    registrar: unit("registrar"),
  };
}

/**
 * systemd finishes the job even if the connection is lost. The job has no time limit, so the script does not wait for it.
 * `try-restart` leaves a unit stopped that an operator has switched off since the host was inspected.
 */
export function restartStep(service: string, verb: "start" | "restart"): Step {
  const script = `unit=${quoted(service)} job=${verb}
systemctl is-enabled --quiet "$unit" || job=try-restart
systemctl $job --no-block "$unit"`;
  return { what: `${verb}ing ${service}`, script, withinMs: SHORT_STEP_MS };
}

const LOG_LINES = 20;

export function logStep(service: string): Step {
  const script = `journalctl --quiet --output cat --lines ${LOG_LINES} --unit ${quoted(service)}`;
  return { what: `the last lines in the log of ${service}`, script, withinMs: SHORT_STEP_MS };
}

/**
 * Lets the package's own command judge the host's settings, with the variables that systemd would give each unit. Unless
 * the package is installed, it is unpacked beside the installed one, because /tmp may forbid running programs. Any
 * library that the host lacks is unpacked there too.
 *
 * The check gets an empty directory as its store, so that an outage of the real store cannot delay a downgrade.
 */
export function trialStep(clusters: readonly string[], target: DebianPackage, isInstalled: boolean): Step {
  const unpack = `${receiveScript(target.bytes)}; dpkg-deb --extract "$deb" "$tmp/files"; home=$tmp/files${HOME}/package
${fetchDependenciesScript()}
for name in $missing; do
  for file in /var/cache/apt/archives/"$name"_*_"$arch".deb; do [ ! -e "$file" ] || dpkg-deb --extract "$file" "$tmp/needed"; done
done`;
  const script = `${temporaryDirScript(HOME)}
${isInstalled ? `home=${HOME}/package` : unpack}
mkdir "$tmp/store"
libraries=$(echo "$tmp"/needed/usr/lib/*-linux-gnu)
try() {
  label=$1 unit=$2 variables=$3; shift 3; rm -f "$tmp/out"; status=0
  systemd-run --quiet --collect -p Type=oneshot -p TimeoutStartSec=${CHECK_SECONDS} -p "StandardOutput=file:$tmp/out" \\
    -p "Environment=$(systemctl show --value -p Environment "$unit")" -p "EnvironmentFile=-$variables" \\
    env "LD_LIBRARY_PATH=$libraries" "PATINA__CHECKPOINT__STORE=file://$tmp/store" \\
    "$home/node" "$home/ops/cli/bin/patina.js" "$@" 2>"$tmp/err" || status=$?
  [ -e "$tmp/out" ] || { cat "$tmp/err" >&2; exit 1; }
  printf '\\n@@ %s %s\\n' "$label" $status; cat "$tmp/out"
}
${clusters.flatMap(trialsOf).join("\n")}`;
  const what = "checking the settings with the package";
  return { what, script, input: isInstalled ? "" : target.bytes, withinMs: PACKAGE_STEP_MS };
}

/** `fleet init` is the one command that checks a registrar's flags without starting anything. */
function trialsOf(cluster: string): string[] {
  const stem = `${DEFAULT_DIRECTORIES.etc}/${cluster}`;
  const [config, variables, flags] = [`${stem}.toml`, `${stem}.env`, `${stem}.register.env`].map(quoted);
  const [agent, registrar] = [serviceOf(cluster, "agent"), serviceOf(cluster, "registrar")].map(quoted);
  const init = `fleet init --dir "$(mktemp -d -p "$tmp")/fleet" --region trial '--register=\${REGISTER_FLAGS}'`;
  return [
    `[ ! -e ${config} ] || try ${config} ${agent} ${variables} config check ${config} -o json`,
    `[ ! -e ${flags} ] || try ${flags} ${registrar} ${flags} ${init}`,
  ];
}

const checkResult = z.object({
  findings: z.array(z.object({ what: z.string(), level: z.string(), text: z.string(), hint: z.string().optional() })),
});
/** The other findings, such as an unreachable peer, do not depend on the release. */
const JUDGED_BY_RELEASE = ["configuration", "schema"];
const QUOTED_CHARS_MAX = 300;

/** Returns what the output of `trialStep` rejects. A check that has not run to its end counts as a rejection. */
export function rejectionsIn(output: string): string[] {
  return trialsIn(output).flatMap(({ file, status, text }) => {
    if (file.endsWith(".toml")) return problemsIn(text) ?? unfinishedCheck(file, text);
    // `fleet init` has further rules, which a unit's own flags need not follow.
    const rejected = /--register: ((?:unknown option|option '|too many arguments).*)/.exec(text)?.[1];
    return status === "0" || rejected === undefined ? [] : `${file}: ${rejected}`;
  });
}

/** Returns the settings that the package accepts, but under which it would refuse some clients, with their remedies. */
export function warningsIn(output: string): string[] {
  return trialsIn(output)
    .flatMap(({ text }) => findingsIn(text) ?? [])
    .filter(({ what }) => what === ANONYMOUS_CLIENTS)
    .map(({ text, hint = "" }) => `${text}. ${hint}`.trim());
}

function trialsIn(output: string): { file: string; status: string | undefined; text: string }[] {
  const trials = output.split(/^@@ /m).slice(1);
  return trials.map((trial) => {
    const [, file = "", status, text = ""] = /^(\S+) (\d+)\n([^]*)$/.exec(trial) ?? [];
    return { file, status, text };
  });
}

function problemsIn(text: string): string[] | undefined {
  return findingsIn(text)
    ?.filter((it) => it.level === "problem" && JUDGED_BY_RELEASE.includes(it.what))
    .map((it) => it.text);
}

function findingsIn(text: string): z.infer<typeof checkResult>["findings"] | undefined {
  try {
    // Warnings may surround the document.
    return checkResult.parse(JSON.parse(/^\{$[^]*^\}$/m.exec(text)?.[0] ?? "")).findings;
  } catch {
    return undefined;
  }
}

function unfinishedCheck(file: string, text: string): string {
  const printed = text.replaceAll(/\s+/g, " ").trim().slice(0, QUOTED_CHARS_MAX);
  return `the package's command could not check ${file}: ${printed || "it printed nothing"}`;
}
