import type { handleBidiStreamingCall, MethodDefinition } from '@grpc/grpc-js';
import { ReflectionService } from '@grpc/reflection';
import { assert } from '../../common/assert.ts';
import { reflectionDefinition } from './proto-definitions.ts';

type Method = MethodDefinition<unknown, unknown> & {
  readonly handle: handleBidiStreamingCall<unknown, unknown>;
};

const methodName = 'ServerReflectionInfo';
/** The library's methods by path. Filled at the first call. */
const loadedMethods = new Map<string, Method>();

/**
 * The gRPC reflection services. The library parses its own protocol files and indexes ours, so it
 * is set up at the first call instead of at every start.
 */
export const reflectionServices = ['v1', 'v1alpha'].map(version => {
  const path = `/grpc.reflection.${version}.ServerReflection/${methodName}`;
  const method: MethodDefinition<unknown, unknown> = {
    path,
    requestStream: true,
    responseStream: true,
    requestSerialize: request => loadMethod(path).requestSerialize(request),
    requestDeserialize: bytes => loadMethod(path).requestDeserialize(bytes),
    responseSerialize: response => loadMethod(path).responseSerialize(response),
    responseDeserialize: bytes => loadMethod(path).responseDeserialize(bytes),
  };
  const handle: Method['handle'] = call => {
    loadMethod(path).handle(call);
    // The library replies to every request, whether or not the client reads.
    call.on('data', () => call.writableNeedDrain && call.pause()).on('drain', () => call.resume());
  };
  return { definition: { [methodName]: method }, implementation: { [methodName]: handle } };
});

function loadMethod(path: string): Method {
  if (loadedMethods.size === 0) {
    new ReflectionService(reflectionDefinition).addToServer({
      addService: (definition, implementation) => {
        const method = { ...definition[methodName], handle: implementation[methodName] } as Method;
        loadedMethods.set(method.path, method);
      },
    });
  }
  const method = loadedMethods.get(path);
  assert(method !== undefined, `@grpc/reflection must provide ${path}`);
  return method;
}
