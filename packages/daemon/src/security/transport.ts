/**
 * Decides at startup whether the traffic between members is encrypted. If certificates and a keyring are configured, it
 * loads them, and watches their files for changes. Otherwise it checks that the configuration explicitly allows
 * plaintext.
 */
import { join } from "node:path";
import { AppError, must } from "@patina/base";
import { DATABASE_FILE } from "@patina/checkpoint";
import { MemberTls, readSecurity, type Role, type Security, type SecurityPaths } from "@patina/security";
import { isLoopback, parseAddress, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import { revokedHostsIn } from "../access/revocations.ts";
import { type AgentDriver } from "../agent-driver.ts";
import type { DaemonConfig } from "../config/config.ts";
import { SecurityWatch } from "./security-watch.ts";

/** The paths of the security files; undefined for plaintext. */
function securityPathsOf({ gossip }: DaemonConfig): SecurityPaths | undefined {
  const { tls, keyring } = gossip;
  return tls === undefined || keyring === undefined ? undefined : { ...tls, keyring };
}

/**
 * Loads the certificates and keys, or returns undefined for plaintext. Throws `config-invalid` for files of another
 * cluster, and for plaintext that the configuration does not allow.
 */
export async function loadTransportSecurity(config: DaemonConfig, role: Role): Promise<Security | undefined> {
  const paths = securityPathsOf(config);
  if (paths !== undefined) return readSecurity(paths, config.cluster.name, role);
  checkPlaintext(config);
  return undefined;
}

/** For the questions that an agent asks its peers before it has opened its database. */
export function tlsBeforeStart(
  { node_dir: nodeDir, cluster }: DaemonConfig,
  security: Security | undefined,
): MemberTls | undefined {
  return security && new MemberTls(security.credentials, revokedHostsIn(join(nodeDir, DATABASE_FILE), cluster.name));
}

/** Applies changes of the security files to a running agent, until closed. */
export function watchSecurity(parts: {
  readonly config: DaemonConfig;
  readonly role: Role;
  readonly driver: AgentDriver;
  readonly security: Security;
  readonly log: Logger;
}): SecurityWatch {
  const { config, role, driver, security, log } = parts;
  return new SecurityWatch({
    paths: must(securityPathsOf(config), "the paths of the loaded security files"),
    cluster: config.cluster.name,
    role,
    node: security.credentials.self.node,
    security,
    log,
    now: systemNow,
    onReplaced: (replaced) => driver.replaceSecurity(replaced),
  });
}

/**
 * Plaintext requires `gossip.insecure`. On an address other than loopback, it also requires `gossip.insecure_force`.
 */
function checkPlaintext({ gossip }: DaemonConfig): void {
  if (!gossip.insecure) {
    throw new AppError("config-invalid", "gossip.tls: the traffic between members is not encrypted", {
      hint: "Set [gossip.tls] and gossip.keyring to what `patina tls issue` wrote; on loopback, insecure = true is allowed.",
    });
  }
  const { host } = parseAddress(gossip.address);
  if (isLoopback(host) || gossip.insecure_force) return;
  throw new AppError("config-invalid", `gossip.address: plaintext on ${host} would be open to the network`, {
    hint: "Set [gossip.tls] and gossip.keyring; if the network is protected otherwise, set insecure_force = true.",
  });
}
