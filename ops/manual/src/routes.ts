/** The page of HTTP routes, from the contract. */
import { NDJSON, type Route, ROUTES_BY_TOPIC } from "@patina/contract";
import { agentsOf, code, page, table } from "./markdown.js";
import { type Offers, tiersWith } from "./offers.js";

export function routesPage(offers: Offers): string {
  const topics = Object.entries(ROUTES_BY_TOPIC).flatMap(([topic, routes]) => [
    `## ${topic}`,
    ...Object.values(routes).flatMap((route) => blocksOf(route, offers)),
  ]);
  return page("HTTP routes", "packages/contract/src/routes", [
    "Each agent's `/v1/openapi.json` has the schemas of these routes' bodies and answers. [The HTTP API](../use/api.md) explains how to " +
      "call them, [Security](../operate/security.md#who-may-call-the-api) the rights, and [Errors](errors.md) the codes. " +
      "After a lost answer, a _repeatable_ request may be sent again.",
    ...topics,
  ]);
}

function blocksOf(route: Route, offers: Offers): string[] {
  const { at, name, summary, right, isRepeatable, query = {}, headers = {}, answers = {} } = route;
  const tiers = tiersWith(offers, ({ routes }) => routes.includes(name));
  const facts = [
    `Agents: ${agentsOf(tiers)}.`,
    right === "public" ? "Needs no credential." : `Right: ${code(right)}.`,
    isRepeatable ? "Repeatable." : "Not repeatable.",
    ...formatsOf(route),
  ];
  const rows = [
    ...Object.entries(query).map(([parameter, { about }]) => [code(`${parameter}=`), about]),
    ...Object.entries(headers).map(([header, { about }]) => [`header ${code(header)}`, about]),
    ...Object.entries(answers).map(([status, about]) => [`status ${status}`, about]),
  ];
  const details = rows.length === 0 ? "" : table(["parameter or status", "meaning"], rows);
  return [`### ${code(at)}`, `${summary}\n${facts.join(" ")}`, details];
}

function formatsOf({ body, takes, answer, lines, gives, isEndless }: Route): string[] {
  const sentence = (verb: string, ...kinds: readonly (string | undefined)[]): string[] => {
    const named = kinds.flatMap((kind) => (kind === NDJSON ? "NDJSON" : (kind ?? [])));
    return named.length === 0 ? [] : [`${verb} ${named.join(" or ")}.`];
  };
  return [
    ...sentence("Takes", body && "JSON", takes),
    ...sentence(isEndless ? "Streams" : "Returns", answer && "JSON", lines && NDJSON, gives),
  ];
}
