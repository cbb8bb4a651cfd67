/**
 * Looks up an app in the agent's cache, and resolves once its regions have sent their initial state or the wait has
 * timed out. It wraps the callback of `View.whenLoaded` in a promise, for HTTP handlers.
 */
import type { DetailLevel, AppSnapshot, View } from "@patina/view";

/** `need` says how much of the app to subscribe to, such as only its `endpoints`. The default is whole rows. */
export async function snapshotWhenLoaded(view: View, app: string, need?: DetailLevel): Promise<AppSnapshot> {
  return new Promise((resolve) => view.whenLoaded(app, resolve, need));
}
