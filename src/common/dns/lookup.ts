import dns from 'node:dns';
import type { LookupFunction, Socket } from 'node:net';
import { system } from '../platform/system.ts';
import { timerMaxMs } from '../types.ts';
import { createNotFoundError, lookUpInProcess } from './lookup-process.ts';
import { NameResolver } from './name-resolver.ts';

/** All connections of a process share one resolver, as they share its threads. */
export const nameResolver = new NameResolver({
  inThread: name =>
    new Promise((resolve, reject) =>
      dns.lookup(name, { all: true }, (error, found) => (error ? reject(error) : resolve(found))),
    ),
  inProcess: lookUpInProcess,
});

/** The `lookup` option of every outgoing socket. It may not keep the process alive. */
export const lookup: LookupFunction = (name, { all, family }, callback) => {
  nameResolver.resolve(name).then(
    found => {
      const addresses = found.filter(address => !family || address.family === family);
      const [first] = addresses;
      if (first === undefined) callback(createNotFoundError(name), []);
      else if (all) callback(null, addresses);
      else callback(null, first.address, first.family);
    },
    (error: Error) => callback(error, []),
  );
};

/** Keeps the process alive during the `lookup` of a new socket whose owner has no timer. */
export function refWhileConnecting(socket: Socket): Socket {
  const timer = system.setTimeout(() => undefined, timerMaxMs);
  const release = (): void => system.clearTimeout(timer);
  return socket.once('connect', release).once('close', release);
}
