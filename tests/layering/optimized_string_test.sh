#!/bin/bash
# Checks that a program has no unoptimized copy of std::string::append, which LevelDB would use too.
#
#   optimized_string_test.sh OBJDUMP PROGRAM
set -euo pipefail

option=--disassemble
[[ $("$1" --version) != *LLVM* ]] || option=--disassemble-symbols
code=$("$1" "$option=_ZNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEE9_M_appendEPKcm" "$2")
if [[ $code == *_M_data* ]]; then  # an optimizer inlines this call
  echo "$2 contains unoptimized methods of std::string: link cairn::string before its own sources" >&2
  exit 1
fi
