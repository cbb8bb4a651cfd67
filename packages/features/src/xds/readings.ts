/**
 * Works out what a resource name from an xDS client may refer to. A name is normally an app's name. A name such as
 * `primary.db.service.consul` can also be read as one of Consul's DNS names, which selects an app's machines by tag or
 * region. The client gets the first interpretation whose app exists.
 */
import { appNameProblem } from "@patina/base";
import { CONSUL_DOMAIN, type ConsulName, readConsulName } from "@patina/endpoints";

export type NameInterpretations = readonly [ConsulName, ...ConsulName[]];

/**
 * The first interpretation takes the whole name as an app, in all regions (the scope `shared`). An existing app whose
 * name happens to end in `.service.consul` therefore stays reachable.
 */
export function interpretationsOf(name: string): NameInterpretations {
  const whole: ConsulName = { app: name, tags: [], scope: "shared" };
  const labels = name.split(".");
  const consul = labels.at(-1)?.toLowerCase() === CONSUL_DOMAIN ? readConsulName(labels.slice(0, -1)) : undefined;
  return consul === undefined || appNameProblem(consul.app) !== undefined ? [whole] : [whole, consul];
}

/** `assertMayAsk` throws for an app that the caller may not look up. Its error is rethrown only if nothing is left. */
export function allowedInterpretations(name: string, assertMayAsk: (app: string) => void): NameInterpretations {
  let refusal: unknown;
  const [first, ...others] = interpretationsOf(name).filter(({ app }) => {
    try {
      assertMayAsk(app);
      return true;
    } catch (thrown) {
      refusal = thrown;
      return false;
    }
  });
  if (first === undefined) throw refusal;
  return [first, ...others];
}
