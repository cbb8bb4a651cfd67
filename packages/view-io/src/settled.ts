/** `View.settled` for callers that await. */
import type { Need, Seen, View } from "@patina/view";

export async function settled(view: View, app: string, need?: Need): Promise<Seen> {
  return new Promise((resolve) => view.settled(app, resolve, need));
}
