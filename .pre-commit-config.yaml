# The hooks run the locked tools in .venv, which `make lint` installs.
minimum_pre_commit_version: "3.2.0"
default_install_hook_types: [pre-commit, pre-push]
repos:
  - repo: local
    hooks:
      - id: linters-installed
        name: linters are installed
        entry: >-
          sh -c 'test -x .venv/bin/ruff || { echo "ruff is not installed in .venv; run make lint once"; exit 1; }'
        language: system
        types_or: [python, pyi, markdown]
        pass_filenames: false
        fail_fast: true
        stages: [pre-commit]
      - id: ruff-check
        name: ruff check
        entry: .venv/bin/ruff check --force-exclude
        language: system
        types_or: [python, pyi]
        stages: [pre-commit]
      - id: ruff-format
        name: ruff format
        entry: .venv/bin/ruff format --force-exclude
        language: system
        types_or: [python, pyi, markdown] # ruff also formats Python code blocks
        stages: [pre-commit]
      - id: lint
        name: make lint
        entry: make lint
        language: system
        pass_filenames: false
        always_run: true
        stages: [pre-push]
