/**
 * The log messages and warnings of a region's publisher, which sends the region's apps to the routers' index. Its state
 * machine does no I/O, and so returns what it has to report as effects.
 */
import { unreachable } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import type { PublisherEffect } from "@patina/publisher";
import { PLACEMENT_VIEW } from "@patina/database";

type Report = Extract<PublisherEffect, { kind: "role" | "unreadable" | "held" | "repair" | "refused" }>;

export function logReport(daemon: Daemon, effect: Report): void {
  const { log } = daemon;
  switch (effect.kind) {
    case "role":
      log.info(effect, effect.publishing ? "this agent publishes for its region" : "another agent publishes");
      return;
    case "unreadable":
      log.error({ app: effect.app }, `${PLACEMENT_VIEW} failed for this app; its published placement is unchanged`);
      return;
    case "held":
      if (effect.apps === 0) log.info(effect, "no withdrawals are held back any more");
      else
        log.error(
          effect,
          `too many apps would be withdrawn at once, so the index keeps them. If they are really gone, run \`patina apps withdraw --region ${daemon.database.cluster.name}\``,
        );
      return;
    case "repair":
      // `missing` counts the rows that the index lacked or had wrong. `ghosts` counts its rows for absent apps.
      log.warn({ missing: effect.missing, ghosts: effect.ghosts }, "the index was repaired");
      return;
    case "refused":
      log.error({ app: effect.app }, "this app is not in the index, because the region has reached its limit of apps");
      return;
    default:
      return unreachable(effect);
  }
}

const NAMED_MAX = 5;

/** The text of the health warning `unpublishable-apps`, given each app's problem. */
export function unpublishableText(apps: ReadonlyMap<string, string>): string | undefined {
  if (apps.size === 0) return undefined;
  const named = [...apps]
    .slice(0, NAMED_MAX)
    .map(([app, problem]) => `${JSON.stringify(app.slice(0, 40))} (${problem})`);
  const more = apps.size > NAMED_MAX ? ` and ${apps.size - NAMED_MAX} more` : "";
  return `these apps cannot be published, so routers do not find them: ${named.join(", ")}${more}`;
}
