/** The parts of a declaration: its name, its doc comment and the types that it mentions. */
import * as ast from "typescript/ast";
import { type Checker, SymbolFlags, type Symbol as TsSymbol } from "typescript/sync";

/** The parts that the kinds of declaration have in common. */
export interface Declaration extends ast.Node {
  readonly name?: ast.Node;
  readonly type?: ast.Node;
  readonly postfixToken?: ast.Node;
  readonly typeParameters?: readonly Declaration[];
  readonly parameters?: readonly ast.ParameterDeclaration[];
}

export const nameOf = ({ name }: Declaration): string => name?.getText() ?? "constructor";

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

/** Returns the first sentence of a comment, and the sentence that gives a default. */
export function summaryOf(comment: string): string {
  const sentences = comment.match(/(?:`[^`]*`|"[^"]*"|.)+?(?:\.(?= )|$)/g) ?? [];
  return sentences.filter((sentence, i) => i === 0 || /^ (Default|By default|The default)/.test(sentence)).join("");
}

export function isPublic(node: ast.Node): boolean {
  const { modifierFlags = 0 } = node as Partial<ast.ModifiersBase>;
  return (modifierFlags & ast.ModifierFlags.NonPublicAccessibilityModifier) === 0;
}

export const isCallable = (node: Declaration): boolean =>
  node.parameters !== undefined && node.kind !== ast.SyntaxKind.GetAccessor;

export const targetOf = (checker: Checker, symbol: TsSymbol): TsSymbol =>
  symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;

/** Of overloads and accessors, returns the one with the longest comment. */
export function declarationOf(symbol: TsSymbol | undefined): Declaration | undefined {
  const nodes = symbol?.declarations.flatMap((handle) => handle.resolve() ?? []) ?? [];
  return nodes.toSorted((a, b) => commentOf(b).length - commentOf(a).length)[0];
}
