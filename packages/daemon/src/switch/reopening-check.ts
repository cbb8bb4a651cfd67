/** An agent reopens with the configuration that it has loaded, but reads the files that it names again. */
import { assertDataDirReplaceable } from "@patina/backup";
import { AppError } from "@patina/base";
import { DataDir, whyUnwritable } from "@patina/data-dir";
import type { DaemonOptions } from "../daemon-parts.ts";
import { loadTransportSecurity } from "../security/transport.ts";

/** Throws the error on which the agent would fail to open either database. */
export async function assertCouldReopen({ config, checkFiles, tier }: DaemonOptions): Promise<void> {
  await checkFiles?.();
  const security = await loadTransportSecurity(config, tier.role);
  DataDir.assertBelongsTo(config.node_dir, security?.credentials.self.node);
  await assertDataDirReplaceable(config);
}

/** An open database outlasts a full disk, but none can be opened on one. The disk may have filled since the stage. */
export async function assertStillWritable(nodeDir: string): Promise<void> {
  const reason = await whyUnwritable(nodeDir);
  if (reason === undefined) return;
  throw new AppError("store-failed", `cannot write to ${nodeDir} (${reason})`, {
    hint: "Free space on that disk, or make it writable.",
  });
}
