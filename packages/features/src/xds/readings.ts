/** What an xDS name selects: the app of that name, or the machines that one of Consul's names stands for. */
import { appNameProblem } from "@patina/base";
import { CONSUL_DOMAIN, type ConsulName, readConsulName } from "@patina/endpoints";

export type Readings = readonly [ConsulName, ...ConsulName[]];

/** The app of that very name comes first, since it had the name in earlier releases. */
export function readingsOf(name: string): Readings {
  const whole: ConsulName = { app: name, tags: [], scope: "shared" };
  const labels = name.split(".");
  const consul = labels.at(-1)?.toLowerCase() === CONSUL_DOMAIN ? readConsulName(labels.slice(0, -1)) : undefined;
  return consul === undefined || appNameProblem(consul.app) !== undefined ? [whole] : [whole, consul];
}

/** The readings whose apps a caller may ask for. Throws as `assertMayAsk` does if there is none. */
export function allowedReadings(name: string, assertMayAsk: (app: string) => void): Readings {
  let refusal: unknown;
  const [first, ...others] = readingsOf(name).filter(({ app }) => {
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
