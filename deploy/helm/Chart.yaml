apiVersion: v2
name: postoffice
description: Stores messages safely and delivers them to their targets
version: 4.0.0
appVersion: 4.0.0
