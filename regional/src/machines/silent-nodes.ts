/**
 * Saves the ids of the nodes that this agent knows to be definitely down, in the file `silent.json`. An agent that can
 * reach less than half of its region assumes that the unreachable hosts may still be running. Without this file, an
 * agent that restarts in such a minority would list the machines of long-dead hosts again.
 */
import { join } from "node:path";
import type { Daemon } from "@patina/daemon";
import { BackgroundFile, readJsonFile } from "@patina/system";
import { z } from "zod";
import type { SavedDownNodes } from "./host-agent.ts";

export function openDownNodesFile(daemon: Pick<Daemon, "config" | "log" | "onStop">): SavedDownNodes {
  const path = join(daemon.config.node_dir, "silent.json");
  const file = new BackgroundFile(path, (err) => {
    if (err !== undefined) daemon.log.warn({ err }, "cannot save the list of unreachable members for the next start");
  });
  daemon.onStop(async () => file.settled());
  return {
    read: () => {
      try {
        return z.array(z.string()).parse(readJsonFile(path, { code: "config-invalid" }));
      } catch {
        return []; // Without the file, the agent can still ask the routers which hosts are running.
      }
    },
    save: (nodes) => file.write(JSON.stringify(nodes)),
  };
}
