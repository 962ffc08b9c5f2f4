import type { Work } from '../spec/driver.ts';
import type { ServiceWork } from '../spec/unit-spec.ts';

/** Builds a service's environment for any driver. `ports` are the ports it must listen on. */
export function environmentFor(
  { instance, epoch }: Work,
  { name, environment, ports: known }: ServiceWork,
  { node, ports }: { readonly node: string; readonly ports: readonly number[] },
): Readonly<Record<string, string>> {
  const [first] = ports;
  const listening = known.map((port, place) => [`PORT_${port}`, String(ports[place])]);
  return {
    ...environment,
    ...(first === undefined ? {} : { PORT: String(first) }),
    ...Object.fromEntries(listening),
    SERVICE_NAME: name,
    SERVICE_INSTANCE: instance,
    // The epoch increases with every run, so other systems can use it as a fencing token.
    SERVICE_EPOCH: String(epoch),
    SERVICE_NODE: node,
  };
}
