/** Declarations as a reader needs them: on one line, without bodies, with their doc comments apart. */
import * as ast from "typescript/ast";
import { type Checker, TypeFormatFlags } from "typescript/sync";

/** Returns the text of a node on one line, without comments, `NoInfer` and the `readonly` of properties. */
function lineOf(node: ast.Node): string {
  return node
    .getText()
    .replace(/\/\*.*?\*\/|\s\/\/ [^\n]*|\breadonly (?=\w+\??:)/gs, "")
    .replace(/\s+/g, " ")
    .replace(/NoInfer<(\w+)>/g, "$1")
    .replace(/(?<=^|\() ?\| |(?<=[(<[]) |,? (?=[)>\]])|;(?= })/g, "");
}

/** Returns a node's doc comment as Markdown on one line. */
export function commentOf(node: ast.Node): string {
  const holder = ast.isVariableDeclaration(node) ? node.parent.parent : node;
  const before = holder.getSourceFile().text.slice(holder.getFullStart(), holder.getStart());
  // One that an empty line follows is about the file.
  const comment = /\/\*\*((?:(?!\*\/).)*)\*\/\n? *$/s.exec(before)?.[1] ?? "";
  return comment
    .replace(/\s*\n\s*\*?\s*(?:- )?/g, " ")
    .trim()
    .replace(/@default (.*?)\.?$/, "Default: $1.")
    .replace(/`[^`]*`|[<*]/g, (text) => (text.length > 1 ? text : `\\${text}`));
}

export function isPublic(node: ast.Node): boolean {
  const { modifierFlags = 0 } = node as Partial<ast.ModifiersBase>;
  return (modifierFlags & ast.ModifierFlags.NonPublicAccessibilityModifier) === 0;
}

/** The parts that the kinds of declaration have in common. */
interface Declaration extends ast.Node {
  readonly name?: ast.Node;
  readonly type?: ast.Node;
  readonly postfixToken?: ast.Node;
  readonly typeParameters?: readonly ast.Node[];
  readonly parameters?: readonly ast.ParameterDeclaration[];
}

export const nameOf = ({ name }: Declaration): string => name?.getText() ?? "constructor";

/** Returns a declaration's name with its type parameters. */
export function genericNameOf(node: Declaration): string {
  const parameters = node.typeParameters?.map(lineOf).join(", ");
  return parameters ? `${nameOf(node)}<${parameters}>` : nameOf(node);
}

function typeOf(checker: Checker, node: Declaration): string {
  if (node.type) return lineOf(node.type);
  const inferred = checker.getTypeAtLocation(node);
  if (!inferred) throw new Error(`${nameOf(node)} has no type`);
  return checker.typeToString(inferred, undefined, TypeFormatFlags.NoTruncation);
}

function parameterOf(checker: Checker, node: ast.ParameterDeclaration): string {
  const name = ast.isIdentifier(node.name) ? node.name.text : "options";
  const mark = node.questionToken || node.initializer ? "?" : "";
  return `${node.dotDotDotToken ? "..." : ""}${name}${mark}: ${typeOf(checker, node)}`;
}

/** Returns the signature of a function, constant, type alias or member. */
export function signatureOf(checker: Checker, node: Declaration, isOptional = false): string {
  const name = genericNameOf(node) + (isOptional || node.postfixToken?.getText() === "?" ? "?" : "");
  if (ast.isTypeAliasDeclaration(node)) return `type ${name} = ${lineOf(node.type)}`;
  if (!node.parameters || node.kind === ast.SyntaxKind.GetAccessor) return `${name}: ${typeOf(checker, node)}`;
  const list = `(${node.parameters.map((parameter) => parameterOf(checker, parameter)).join(", ")})`;
  if (node.kind === ast.SyntaxKind.Constructor) return `new ${nameOf(node.parent)}${list}`;
  return node.type ? `${name}${list}: ${lineOf(node.type)}` : name + list;
}

/** Returns the nodes in the types of a signature, leaving out bodies and initial values. */
export function typeNodesOf({ parameters = [], type, typeParameters = [] }: Declaration): ast.Node[] {
  const nodes = [...typeParameters, ...parameters.flatMap((each) => each.type ?? [])];
  if (type) nodes.push(type);
  for (const node of nodes) node.forEachChild((child) => void nodes.push(child));
  return nodes;
}
