import { findChildIndex, type InnerNode, type Leaf, lowerBound, type Node } from './btree-node.ts';

type PathStep<Value> = { readonly node: InnerNode<Value>; index: number };

/** Yields leaves in ascending order, from the one in which `start` belongs. */
export function* leavesFrom<Value>(root: Node<Value>, start: string): Generator<Leaf<Value>> {
  const path: PathStep<Value>[] = [];
  let node: Node<Value> | undefined = root;
  let isFirstDescent = true;
  while (node !== undefined) {
    while (node.children !== undefined) {
      const index: number = isFirstDescent ? findChildIndex(node, start) : 0;
      path.push({ node, index });
      const child: Node<Value> | undefined = node.children[index];
      if (child === undefined) return;
      node = child;
    }
    isFirstDescent = false;
    yield node;
    node = nextSibling(path, 1);
  }
}

/** Yields leaves in descending order, from the last key below `end` (default: the last leaf). */
export function* leavesBefore<Value>(
  root: Node<Value>,
  end: string | undefined,
): Generator<Leaf<Value>> {
  const path: PathStep<Value>[] = [];
  let node: Node<Value> | undefined = root;
  let isFirstDescent = true;
  while (node !== undefined) {
    while (node.children !== undefined) {
      const isBounded = isFirstDescent && end !== undefined;
      const endIndex: number = isBounded ? lowerBound(node.keys, end, 1) : node.children.length;
      const index = endIndex - 1;
      path.push({ node, index });
      const child: Node<Value> | undefined = node.children[index];
      if (child === undefined) return;
      node = child;
    }
    isFirstDescent = false;
    yield node;
    node = nextSibling(path, -1);
  }
}

function nextSibling<Value>(path: PathStep<Value>[], direction: 1 | -1): Node<Value> | undefined {
  for (let lastStep = path.at(-1); lastStep !== undefined; lastStep = path.at(-1)) {
    lastStep.index += direction;
    const child = lastStep.node.children[lastStep.index];
    if (child !== undefined) return child;
    path.pop();
  }
  return undefined;
}
