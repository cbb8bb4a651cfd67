/**
 * The fast path of the Consul listener. It serves plain lookups of one service, such as `/v1/health/service/web`, from
 * cached text without going through the HTTP framework. Blocking or unusual requests are left to the normal routes.
 */
import type { DirectAnswer } from "@patina/api";
import { SCOPES, USUAL_HEADERS } from "@patina/consul-protocol";
import { LRUCache } from "lru-cache";
import type { Question } from "./answer-cache.ts";
import { defaultConsulLimits } from "./limits.ts";
import { parseQuery, type Query } from "./query.ts";
import { type CatalogApi, headersOf, questionOf } from "./questions.ts";
import { SINGLE_APP_VIEWS } from "./views.ts";

/** Matches a path that ends in a service name that needs no URL decoding. */
const PLAIN = /^(\/v1\/\w+\/\w+\/)(\w[\w.-]*)(?:\?|$)/;
/** Parameters that need the normal routes, because they block, indent the JSON, authenticate or may be rejected. */
const SLOW_PARAMS = ["index", "pretty", "token", ...Object.values(SCOPES).flatMap(({ parameters }) => parameters)];
/** The estimated memory of a parsed request, without its filter. */
const REQUEST_BYTES = 1000;
/** The estimated memory of a compiled filter, per character of the URL. */
const BYTES_PER_CHARACTER = 20;

interface ParsedRequest {
  /** The URL's parameters, such as `tag` and `passing`. */
  readonly query: Query;
  /** What the response cache needs for this request: its cache key, and the function that computes the response. */
  readonly question: Question;
  /** The headers of the last response. They are reused until the index or the age changes. */
  head?: { readonly index: number; readonly ageMs: number; readonly headers: readonly string[] };
}

export class DirectAnswers {
  readonly #api: CatalogApi;
  readonly #parsedRequests = new LRUCache<string, ParsedRequest>({
    maxSize: defaultConsulLimits.requestsBytesMax,
    sizeCalculation: (_parsed, url) => REQUEST_BYTES + url.length * BYTES_PER_CHARACTER,
  });

  constructor(api: CatalogApi) {
    this.#api = api;
  }

  /** Returns the response, or undefined if the request needs the normal routes. Throws what those routes would. */
  answer(url: string): DirectAnswer | undefined {
    const parsed = this.#parsedRequests.get(url) ?? this.#parse(url);
    // `subscribeAndCatchUp` returns a promise if data must be awaited, which the fast path cannot do.
    if (parsed === undefined || this.#api.subscribeAndCatchUp(parsed.question) !== undefined) return undefined;
    const { answers } = this.#api;
    const answer = answers.current(parsed.question);
    const { text, bytes, index } = answer;
    const ageMs = answers.ageMs(answer, parsed.query.dc);
    if (parsed.head?.index !== index || parsed.head.ageMs !== ageMs) {
      const headers = Object.entries({ ...USUAL_HEADERS, ...headersOf(parsed.query, index, ageMs) }).flat();
      parsed.head = { index, ageMs, headers };
    }
    return { status: 200, json: text, bytes, headers: parsed.head.headers };
  }

  /** Parses and caches a request. Returns undefined if the request needs the normal routes. */
  #parse(url: string): ParsedRequest | undefined {
    const [, path = "", service = ""] = PLAIN.exec(url) ?? [];
    const formatResponse = SINGLE_APP_VIEWS[path];
    if (formatResponse === undefined) return undefined;
    const parsedUrl = new URL(url, "http://localhost");
    if (SLOW_PARAMS.some((parameter) => parsedUrl.searchParams.has(parameter))) return undefined;
    const query = parseQuery(parsedUrl);
    // `questionOf` takes the path's last segment, and then the service to look up. Here, the two are the same.
    const parsed = { query, question: questionOf(this.#api, formatResponse, query, service, service) };
    this.#parsedRequests.set(url, parsed);
    return parsed;
  }
}
