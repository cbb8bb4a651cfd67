/**
 * Repeats the steps of a start that can fail because of the configuration. The files may have
 * been edited since the running agent loaded them.
 */
import { DataDir } from "@patina/data-dir";
import { assertAccessEnforceable } from "./access/access.ts";
import type { DaemonOptions } from "./daemon-parts.ts";
import { loadTransportSecurity } from "./security/transport.ts";
import type { DaemonConfig } from "./config/config.ts";
import { assertCouldListen } from "./config/listen-addresses.ts";

/** Returns the configuration with which the agent would start now, or throws the error on which it would exit. */
export async function loadNextConfig({ config: loaded, reloadConfig, tier }: DaemonOptions): Promise<DaemonConfig> {
  const config = (await reloadConfig?.()) ?? loaded;
  const security = await loadTransportSecurity(config, tier.role);
  DataDir.assertBelongsTo(config.node_dir, security?.credentials.self.node);
  assertAccessEnforceable(config, security !== undefined);
  await assertCouldListen(config, loaded);
  return config;
}
