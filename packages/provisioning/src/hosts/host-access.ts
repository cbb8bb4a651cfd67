/**
 * Sets the owners and permissions of the files in /etc/patina during `patina join`. Applications join an agent's group
 * to use its socket, so no secret may be readable through that group.
 */
import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, lstatSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { type Finding, note } from "../finding.ts";
import { home } from "../programs.ts";
import { intendedUserOf, isSharedHost } from "./agent-user.ts";
import { agentServiceOf } from "./units.ts";

const GROUP_AND_OTHERS = 0o077;

/**
 * Lets each agent read its configuration and keys, which `join` writes as root, possibly with a restrictive umask. The
 * rules are in a shell script, because the units and the Debian package also apply them.
 */
export function grantAgentsReadAccess(etc: string): void {
  const script = join(home, "infra/systemd/protect-files.sh");
  const task = isSharedHost() ? "join-shared" : "join";
  for (const cluster of clustersIn(etc)) {
    const user = intendedUserOf(agentServiceOf(cluster));
    execFileSync("sh", [script, task, etc, cluster, user], { stdio: ["ignore", "ignore", "inherit"] });
  }
}

function clustersIn(etc: string): string[] {
  return (existsSync(etc) ? readdirSync(etc) : []).flatMap((name) => /^([^.]+)\.toml$/.exec(name)?.[1] ?? []);
}

/**
 * Makes the environment files private, since they may hold secrets. systemd reads them as root, so no agent needs
 * access. Returns a note for the operator about each file that was too open. The cluster that the host is `joining`
 * may have no configuration yet.
 */
export function restrictEnvironmentFiles(etc: string, joining: string): Finding[] {
  const paths = [...new Set([joining, ...clustersIn(etc)])].flatMap((cluster) => [
    join(etc, `${cluster}.env`),
    join(etc, `${cluster}.register.env`),
  ]);
  return paths
    .filter((path) => existsSync(path) && (statSync(path).mode & GROUP_AND_OTHERS) !== 0)
    .map((path) => {
      try {
        const entry = lstatSync(path);
        if (entry.isSymbolicLink() && entry.uid !== process.geteuid?.()) throw new Error("it is another user's link");
        chmodSync(path, 0o600);
        return note("environment", `${path} was open to other users, and is now private`);
      } catch (thrown) {
        const text = `${path} is open to other users: ${messageOf(thrown)}`;
        return { ...note("environment", text), hint: `As its owner, run \`chmod 600 ${path}\`.` };
      }
    });
}
