/**
 * Moves a watch on from an agent that has no endpoint list for the app, for example because it cannot reach the app's
 * regions. Each agent is tried once. If none has a list, the watch stays connected and waits for one.
 */
import { appUnknown } from "./resolving.js";
import type { Follower } from "./streams.js";
import { warnOfRetries } from "./warnings.js";

export class MissingListFailover {
  readonly #clientSettings: Follower;
  readonly #app: string;
  /** The agents that could not supply a list since the last list arrived. */
  readonly #triedUrls = new Set<string>();

  constructor(clientSettings: Follower, app: string) {
    this.#clientSettings = clientSettings;
    this.#app = app;
  }

  /**
   * Call it when the agent at `url` has no list. Throwing makes the watch reconnect to the next agent. It does not
   * throw for the last untried agent, or if the watch has come back to an agent that it has already tried.
   */
  throwUnlessAllAgentsTried(url: string): void {
    const { agents, onRetry: warn = warnOfRetries } = this.#clientSettings;
    if (this.#triedUrls.has(url)) return;
    this.#triedUrls.add(url);
    if (this.#triedUrls.size < agents.urls.length) throw appUnknown(this.#app);
    warn(appUnknown(this.#app));
  }

  /** Call it when a list has arrived. */
  reset(): void {
    this.#triedUrls.clear();
  }
}
