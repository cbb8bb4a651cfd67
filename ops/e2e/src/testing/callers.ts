/** Calls agents with all kinds of credentials, and reports only the status, since some answers never end. */
import { request as requestPlainly } from "node:http";
import { request as requestSecurely } from "node:https";

export interface Call {
  readonly method: string;
  readonly url: string;
  readonly authorization?: string;
  /** For HTTPS. PEM. */
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

export interface Answered {
  readonly status: number;
  /** What the answer asks for, if it refuses the caller. */
  readonly challenge: string | undefined;
}

export async function callOf({ method, url, authorization, ...tls }: Call): Promise<Answered> {
  const request = url.startsWith("https:") ? requestSecurely : requestPlainly;
  const hasBody = method !== "GET";
  const headers = {
    ...(hasBody ? { "content-type": "application/json", "content-length": "2" } : {}),
    ...(authorization === undefined ? {} : { authorization }),
  };
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, headers, agent: false, ...tls }, (answer) => {
      resolve({ status: answer.statusCode ?? 0, challenge: answer.headers["www-authenticate"] });
      answer.destroy();
    });
    sent.on("error", reject).end(hasBody ? "{}" : undefined);
  });
}

export interface Route {
  readonly method: string;
  readonly path: string;
  readonly right: string;
  /** Members of other clusters may call it. */
  readonly isForGuests?: boolean;
}

/** Every route of an agent, with valid names in its path. */
export async function routesOf(api: string): Promise<Route[]> {
  const document = (await (await fetch(`${api}/v1/openapi.json`)).json()) as {
    paths: Record<string, Record<string, { "x-patina-right": string; "x-patina-guests"?: true }>>;
  };
  return Object.entries(document.paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, { "x-patina-right": right, "x-patina-guests": guests }]) => {
      const filled = path
        .replace("{table}", "machines")
        .replace("{bucket}", "1")
        .replaceAll(/\{\w+\}/g, "none");
      return { method: method.toUpperCase(), path: filled, right, isForGuests: guests === true };
    }),
  );
}
