/**
 * Who may use a listener of the `[corrosion]` section: whoever may use the API, and whoever has the section's token. With that token
 * configured, everybody needs a credential, whatever `api.access` says.
 */
import { timingSafeEqual } from "node:crypto";
import { type ApiRequest, hashOf, type Level, LEVELS } from "@patina/api";
import { AppError } from "@patina/base";
import { isLoopback, parseAddress } from "@patina/system";
import type { ListenerParts } from "./parts.js";

export class Door {
  readonly #parts: ListenerParts;
  readonly #tokenHash: Buffer | undefined;
  readonly #isLocal: boolean;
  readonly #anonymous: Level | undefined;

  constructor(parts: ListenerParts, address: string) {
    const { api, corrosion } = parts.config;
    this.#parts = parts;
    this.#tokenHash = corrosion?.token === undefined ? undefined : Buffer.from(hashOf(corrosion.token));
    this.#isLocal = isLoopback(parseAddress(address).host);
    // `api.anonymous` may allow writes because the API is on loopback, which this listener need not be.
    if (api.anonymous !== "none" && this.#tokenHash === undefined)
      this.#anonymous = this.#isLocal ? api.anonymous : "read";
  }

  get needsCredential(): boolean {
    return this.#tokenHash !== undefined || (this.#parts.guard.isEnforced && this.#anonymous === undefined);
  }

  get isOpenToOthers(): boolean {
    return !this.#isLocal && this.#tokenHash === undefined && !this.#parts.guard.isEnforced;
  }

  /** Throws like the API's guard. */
  async admit(request: Omit<ApiRequest, "certificate" | "anonymous">, right: Level, route: string): Promise<void> {
    const { guard, metrics } = this.#parts;
    const shown = this.#hasToken(request.authorization)
      ? { authorization: undefined, anonymous: "write" as const }
      : { anonymous: this.#anonymous };
    const { level, name } = await guard.admit({ ...request, certificate: undefined, ...shown }, right, route);
    if (this.#tokenHash === undefined || (level !== undefined && LEVELS.indexOf(level) >= LEVELS.indexOf(right)))
      return;
    const unknown = request.authorization === undefined ? "credential-missing" : "credential-refused";
    const code = name === undefined ? unknown : "right-missing";
    metrics.onApiRefused(code);
    throw new AppError(code, `this needs a token with the right ${right}`, {
      hint: "Send `Authorization: Bearer TOKEN` with corrosion.token, or with a token from `patina token create`.",
    });
  }

  #hasToken(authorization = ""): boolean {
    const token = /^bearer +(\S+)$/i.exec(authorization)?.[1];
    return (
      token !== undefined &&
      this.#tokenHash !== undefined &&
      timingSafeEqual(Buffer.from(hashOf(token)), this.#tokenHash)
    );
  }
}
