/**
 * Checks for `patina join` that the agent could run with the received settings, before they are installed. The check must
 * see what the agent will see, so this file first loads the agent's environment variables, such as S3 credentials, and
 * creates its Unix user. Each step returns findings, which are problems or notes for the operator.
 */
import { resolve } from "node:path";
import {
  bytesOf,
  checkAgent,
  checkShellOnlyVariables,
  checkStaged,
  createUser,
  DEFAULT_DIRECTORIES,
  ensureStartedSettings,
  type Finding,
  giveRouterOwnUser,
  hasSystemd,
  planVariables,
  readEnvironmentFile,
  type Received,
  restrictEnvironmentFiles,
} from "@patina/provisioning";
import { note } from "../output.js";

interface HostFlags {
  readonly etc: string;
  readonly data: string;
  readonly start: boolean;
}

/** The systemd units expect the default directories. */
export function canUseUnits({ etc, data }: HostFlags): boolean {
  return hasSystemd() && etc === DEFAULT_DIRECTORIES.etc && data === DEFAULT_DIRECTORIES.data;
}

export async function prepareAndCheckHost(received: Received, flags: HostFlags): Promise<readonly Finding[]> {
  const { cluster, bundle } = received;
  const { etc, start } = flags;
  const config = resolve(etc, `${cluster}.toml`);
  const environmentFile = resolve(etc, `${cluster}.env`);
  const findings = restrictEnvironmentFiles(etc, cluster);
  const planned = bundle?.variables && planVariables(environmentFile, bundle.variables);
  if (planned !== undefined) findings.push(...planned.findings);
  const content = planned === undefined ? bytesOf(environmentFile) : Buffer.from(planned.text);
  findings.push(...loadEnvironmentFile(content, environmentFile, { isForSystemd: hasSystemd() || !start }));

  const checked = await checkStaged(received, flags, async (staged) => {
    const options = {
      staged,
      keepsVariables: planned?.isNew !== true,
      started: canUseUnits(flags) ? ensureStartedSettings(cluster) : undefined,
    };
    if (start && canUseUnits(flags)) {
      createUser(); // The check tests the checkpoint store as the agent's user.
      // If this host runs both kinds of agent, the router gets its own user, so that neither can read the other's keys.
      if (bundle?.shares_host === true) giveRouterOwnUser(staged?.config ?? config, process.env);
      return checkAgent(config, process.env, { ...options, purpose: "join-with-units" });
    }
    if (bundle?.shares_host === true)
      note(
        "This router shares a worker's host. Run the two agents as different users, or each can read the other's keys.",
      );
    return checkAgent(config, process.env, { ...options, purpose: start ? "join-in-foreground" : "join" });
  });
  return [...findings, ...checked];
}

/**
 * Loads the file's variables into this process, normally as systemd would read them. `isForSystemd` is false only if
 * the agent is started now on a host without systemd. Lines that systemd would misread then get their intended meaning.
 */
function loadEnvironmentFile(
  content: Uint8Array,
  file: string,
  { isForSystemd }: { isForSystemd: boolean },
): readonly Finding[] {
  const { variables: asSystemdReads, meant: asIntended, findings } = readEnvironmentFile(content, file);
  // Warn of variables that are set only in this shell, because a systemd unit will not inherit them.
  const shellFindings = hasSystemd() ? checkShellOnlyVariables(process.env, asSystemdReads, file) : [];
  Object.assign(process.env, isForSystemd ? asSystemdReads : asIntended);
  return [...findings, ...shellFindings];
}
