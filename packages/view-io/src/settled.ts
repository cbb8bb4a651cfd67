/** `View.settled` for callers that await. */
import type { Seen, View } from "@patina/view";

export async function settled(view: View, app: string): Promise<Seen> {
  return new Promise((resolve) => view.settled(app, resolve));
}
