import { copyJson } from '../../../common/copy-arguments.ts';
import { encodeOperation, type TxnOperation } from './operations.ts';

export type PreparedOperation = {
  readonly op: TxnOperation['op'];
  /** The operation of `POST /v1/txn`. */
  readonly body: object;
};

/** A checked and encoded request. It shares no object with the caller, who may change those. */
export type PreparedTransaction = {
  readonly compare: readonly object[];
  readonly success: readonly PreparedOperation[];
  readonly failure: readonly PreparedOperation[];
};

export const prepareOperation = (operation: TxnOperation): PreparedOperation => ({
  op: operation.op,
  body: copyJson(encodeOperation(operation)),
});
