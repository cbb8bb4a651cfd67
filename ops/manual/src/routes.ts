/** The page of HTTP routes, from the contract. */
import { NDJSON, type Route, ROUTES_BY_TOPIC } from "@patina/contract";
import { agentsOf, code, page, table } from "./markdown.ts";
import { type Offers, tiersWith } from "./offers.ts";

export function routesPage(offers: Offers): string {
  const topics = Object.entries(ROUTES_BY_TOPIC).flatMap(([topic, routes]) => [
    `## ${topic}`,
    ...Object.values(routes).flatMap((route) => blocksOf(route, offers)),
  ]);
  return page("HTTP routes", "packages/contract/src/routes", [
    "Use this page to look up the routes of Patina's HTTP API. [The client and the API](../use/client.md#other-languages) explains how to call " +
      "them, and [Errors](errors.md) lists the error codes. Each agent serves the schemas of its request and " +
      "response bodies at `/v1/openapi.json`.",
    "Each route's entry says which agents serve it, and which " +
      "[permission](../operate/security.md#who-may-call-the-api) the caller needs. If a route is marked _safe to " +
      "retry_, you can send a request again after its response was lost.",
    ...topics,
  ]);
}

function blocksOf(route: Route, offers: Offers): string[] {
  const { at, name, summary, right, isRepeatable, query = {}, headers = {}, answers = {} } = route;
  const tiers = tiersWith(offers, ({ routes }) => routes.includes(name));
  const facts = [
    `Agents: ${agentsOf(tiers)}.`,
    right === "public" ? "Needs no credential." : `Permission: ${code(right)}.`,
    isRepeatable ? "Safe to retry." : "Not safe to retry.",
    ...formatsOf(route),
  ];
  const rows = [
    ...Object.entries(query).map(([parameter, { about }]) => [code(`${parameter}=`), about]),
    ...Object.entries(headers).map(([header, { about }]) => [`header ${code(header)}`, about]),
    ...Object.entries(answers).map(([status, about]) => [`status ${status}`, about]),
  ];
  const details = rows.length === 0 ? "" : table(["Parameter, header or status", "Meaning"], rows);
  return [`### ${code(at)}`, `${summary}\n${facts.join(" ")}`, details];
}

function formatsOf({ body, takes, answer, lines, gives, isEndless }: Route): string[] {
  const sentence = (verb: string, ...kinds: readonly (string | undefined)[]): string[] => {
    const named = kinds.flatMap((kind) => (kind === NDJSON ? "NDJSON" : (kind ?? [])));
    return named.length === 0 ? [] : [`${verb} ${named.join(" or ")}.`];
  };
  return [
    ...sentence("Accepts", body && "JSON", takes),
    ...sentence(isEndless ? "Streams" : "Returns", answer && "JSON", lines && NDJSON, gives),
  ];
}
