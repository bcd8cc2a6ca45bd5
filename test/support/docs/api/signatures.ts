/** Short signatures: without type parameters, and without the types that a program cannot import. */
import { join } from "node:path";
import * as ast from "typescript/ast";
import { type Checker, SymbolFlags, type Symbol as TsSymbol } from "typescript/sync";
import { ROOT } from "../../../tidy/sources.js";
import { type Declaration, declarationOf, isCallable, nameOf, targetOf } from "./syntax.js";

/** These types only adjust their first argument, which is shown in their place. */
const WRAPPERS = ["NoInfer", "Readonly", "OrNull", "Given"];
/** What is shown for the type parameters of options, and for an alias that only widens an export. */
const STAND_INS: Readonly<Record<string, string>> = {
  B: "KeyLike",
  K: "FieldList",
  I: "IndexList",
  AnyTransaction: "Transaction",
};
/** Stands for a type that has no short form, and removes the annotation that contains it. */
const HIDDEN = "\0";
/** The name of a parameter says enough about these types. The page's introduction explains them. */
const OBVIOUS = /^(KeyLike|OperationOptions|RangeOptions|V|N|In|Key|Name|KeyOf|number|string|boolean|unknown)(\[\])?$/;
const DEFINITION_CHARS_MAX = 70;

/** The arguments of an alias that is being expanded, by the names of its type parameters. */
type Bound = ReadonlyMap<string, string>;

export const isOurs = (node: ast.Node): boolean => join(node.getSourceFile().fileName).startsWith(join(ROOT, "src/"));

const annotated = (name: string, type: string): string => (type.includes(HIDDEN) ? name : `${name}: ${type}`);

export class Signatures {
  private readonly checker: Checker;
  private readonly isExported: (symbol: TsSymbol) => boolean;

  constructor(checker: Checker, isExported: (symbol: TsSymbol) => boolean) {
    this.checker = checker;
    this.isExported = isExported;
  }

  /** Returns the signature of a function, constant, type alias or member. */
  of(node: Declaration): string {
    const name = nameOf(node) + (node.postfixToken?.getText() === "?" ? "?" : "");
    const type = node.type ? this.typeOf(node.type).replace(/^\((.*=>.*)\)$/, "$1") : HIDDEN;
    if (ast.isTypeAliasDeclaration(node)) {
      return type.includes(HIDDEN) || type.length > DEFINITION_CHARS_MAX ? name : `${name} = ${type}`;
    }
    if (!isCallable(node)) return annotated(name, type);
    const list = `(${(node.parameters ?? [])
      .filter((each) => nameOf(each) !== "this")
      .map((parameter) => this.parameterOf(parameter))
      .join(", ")})`;
    if (node.kind === ast.SyntaxKind.Constructor) return `new ${nameOf(node.parent)}${list}`;
    return type === "void" ? name + list : annotated(name + list, type);
  }

  /** A rest parameter is shown as the first of its forms. */
  private parameterOf(node: ast.ParameterDeclaration): string {
    const type = node.type ? this.typeOf(node.type) : HIDDEN;
    const name = ast.isIdentifier(node.name) ? node.name.text : "options";
    const all = node.dotDotDotToken
      ? [...(/^\[(.*?)\]( \||$)/.exec(type)?.[1] ?? "").matchAll(/(\w+\??): ([^,]+)/g)].map(([, ...parts]) => parts)
      : [[name + (node.questionToken || node.initializer ? "?" : ""), type]];
    if (all.length === 0) throw new Error(`${node.getText()} must be a tuple with labels`);
    const isPlain = (text: string, i: number): boolean => OBVIOUS.test(text) || text === all[i - 1]?.[1];
    return all.map(([label = "", text = ""], i) => (isPlain(text, i) ? label : annotated(label, text))).join(", ");
  }

  private typeOf(node: ast.Node, bound: Bound = new Map()): string {
    if (ast.isTypeReferenceNode(node)) return this.referenceOf(node, bound);
    if (ast.isConditionalTypeNode(node) || ast.isTypeQueryNode(node)) return HIDDEN;
    const source = node.getSourceFile().text;
    let text = "";
    let at = node.getStart();
    node.forEachChild((child) => {
      text += source.slice(at, child.getStart()) + this.typeOf(child, bound);
      at = child.end;
    });
    // An optional member or parameter also takes undefined, which need not be said.
    const isOptional = /^(readonly )?\w+\?:/.test(node.parent.getText()) && (node.parent as Declaration).type === node;
    return (text + source.slice(at, node.end))
      .replace(/\/\*.*?\*\/|\s\/\/ [^\n]*|\breadonly /gs, "")
      .replace(/\s+/g, " ")
      .replace(/(?<=^|\() ?\| |(?<=[(<[]) |,? (?=[)>\]])|;(?= })/g, "")
      .replace(/^F\["(value|given)"\]$/, "V")
      .replace(/ \| undefined$/, isOptional ? "" : "$&");
  }

  private referenceOf(node: ast.TypeReferenceNode, bound: Bound): string {
    const name = node.typeName.getText();
    const found = this.checker.getSymbolAtLocation(node.typeName);
    if (!found || found.flags & SymbolFlags.TypeParameter) return bound.get(name) ?? STAND_INS[name] ?? name;
    const given = [...(node.typeArguments ?? [])].map((type) => this.typeOf(type, bound));
    if (WRAPPERS.includes(name)) return given[0] ?? HIDDEN;
    if (STAND_INS[name]) return STAND_INS[name];
    const symbol = targetOf(this.checker, found);
    if (this.isExported(symbol))
      return given[0]?.endsWith("Form") && given.length === 1 ? `${name}<${given[0]}>` : name;
    const declared = declarationOf(symbol);
    if (!declared || !isOurs(declared)) return given.length > 0 ? `${name}<${given.join(", ")}>` : name;
    if (!ast.isTypeAliasDeclaration(declared) || !/Arguments$|^Source$/.test(name)) return HIDDEN;
    const names = [...(declared.typeParameters ?? [])].map(nameOf);
    return this.typeOf(declared.type, new Map(names.map((each, i) => [each, given[i] ?? HIDDEN])));
  }
}
