from flask import Flask, redirect, render_template, request

from database import connect

app = Flask(__name__, static_folder=None)


@app.get("/")
def list_notes():
    with connect(timeout=10) as db:
        rows = db.run("SELECT text FROM notes ORDER BY id")
    return render_template("index.html", notes=[text for (text,) in rows])


@app.post("/")
def add_note():
    with connect(timeout=10) as db:
        db.run("INSERT INTO notes (text) VALUES (:text)", text=request.form["text"])
    return redirect("/", code=303)


@app.get("/health")
def health():
    """Leave the database out of the check: its outage would make all replicas unhealthy at once."""
    return "ok\n"
