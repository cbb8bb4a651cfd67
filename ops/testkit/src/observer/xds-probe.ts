/** Follows an app over xDS, as a client without a region of its own. */
import { XdsClient } from "../tools/xds-client.ts";
import { until } from "../until.ts";
import type { Ask, Question } from "./probe.ts";

/** Answers with the last list of its stream. After that has ended, one question fails, and the next opens another. */
export function askXds({ host, app, token, answerWithinMs, over }: Question): Ask {
  let client: XdsClient | undefined;
  over.addEventListener("abort", () => client?.close());
  return async () => {
    const present = (client ??= await XdsClient.open(host.xds, { apps: [app], token }));
    await until("the stream begins", () => present.received.length > 0 || present.ending !== undefined, answerWithinMs);
    if (present.ending !== undefined) {
      present.close();
      client = undefined;
      throw new Error(present.ending);
    }
    const targets = present.healthyTargets(app);
    const first = Math.min(...targets.map(({ priority }) => priority));
    const parts = new Map(targets.flatMap(({ ip, priority, weight }) => (priority === first ? [[ip, weight]] : [])));
    return { endpoints: targets.map(({ ip }) => ip), omitsLost: true, traffic: { parts } };
  };
}
