import type { ResultHandlers } from '../reads/result-handlers.ts';
import { createRefusal } from '../rejections.ts';
import { findDisallowed } from './allow-lists.ts';

export const serviceResultHandlers: ResultHandlers = {
  // A dry run refuses what the deployment would refuse, in the form of its other abort reasons.
  'services.plan': ({ applyLoop }, _plan, { fields }) => {
    const violation = findDisallowed(applyLoop.state.states, fields.units);
    if (violation === undefined) return undefined;
    return { refused: createRefusal('REFUSAL_TOO_LARGE', `notAllowed ${violation}`) };
  },
  'services.duties': ({ requestTimes }, duties, { receivedAtMs }) => {
    requestTimes?.onAgentPolled(duties, receivedAtMs);
    return undefined;
  },
};
