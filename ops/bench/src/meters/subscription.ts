/** A client that subscribes to the written rows and reads their numbers. */
import { request } from "node:http";
import type { Arrivals } from "./arrivals.ts";

interface Line {
  readonly change?: [kind: string, row: number, cells: [id: string, n: number], change: number];
  readonly eoq?: unknown;
}

/**
 * Resolves once the subscription is active, which lasts until `signal`. It uses a bare request, since `fetch` and its streams
 * would add to the latency.
 */
export async function subscribe(url: string, arrivals: Arrivals, signal: AbortSignal): Promise<void> {
  const { hostname, port } = new URL(url);
  const order = { hostname, port, method: "POST", path: "/v1/subscriptions?skip_rows=true", signal };
  await new Promise<void>((resolve, reject) => {
    const take = (line: string): void => {
      const { change, eoq } = JSON.parse(line) as Line;
      if (eoq !== undefined) resolve();
      if (change !== undefined) arrivals.onSeen(change[2][1]);
    };
    const subscription = request(order, (response) => {
      if (response.statusCode !== 200) reject(new Error(`a subscription was answered with ${response.statusCode}`));
      let rest = "";
      response.setEncoding("utf8").on("data", (piece: string) => {
        const lines = (rest + piece).split("\n");
        rest = lines.pop() ?? "";
        lines.forEach(take);
      });
      // After `resolve`, this has no effect: the run itself ends the subscription.
      response.once("error", reject).once("end", () => reject(new Error("a subscription ended")));
    });
    subscription.once("error", reject).end(JSON.stringify("SELECT id, updated_ms FROM machines"));
  });
}
